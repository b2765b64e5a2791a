package dev.muster.state.storage;

import java.io.IOException;
import java.util.Comparator;
import java.util.List;

/** Folders of {@link SmallFiles} that hold one JSON file for each version of a value. */
public final class VersionedFiles {
  /** The folder of a named run's record. */
  public static final String RECORD = "record";

  private static final String JSON = ".json";

  private VersionedFiles() {}

  /** Returns the versions in a folder, the highest first. */
  public static List<Long> versions(SmallFiles files, String folder) throws IOException {
    return files.list(folder).stream()
        .filter(name -> name.matches("[1-9][0-9]{0,17}\\.json"))
        .map(name -> Long.parseLong(name.substring(0, name.length() - JSON.length())))
        .sorted(Comparator.reverseOrder())
        .toList();
  }

  /** Returns the path of a version. */
  public static String file(String folder, long version) {
    return folder + "/" + version + JSON;
  }
}
