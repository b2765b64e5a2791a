package dev.muster.worker.preload;

import com.fasterxml.jackson.annotation.JsonIgnore;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.regex.Pattern;

/**
 * What former starts of a command have told; kept in a file. Pure.
 *
 * @param format the version of the file format
 * @param modules that the script looked for, in that order
 * @param changes see {@link ImportNotes#changes}
 * @param unsafe modules that each rank has to import by itself, with the reasons
 * @param own the user's files that were executed, each with what {@link ImportLines} makes of it
 * @param libraries folders of installed modules, with the time of their last change
 * @param seconds that a parent has taken to import the modules; 0: none has yet
 * @param complete whether the newest start brought nothing new
 */
record ImportProfile(
    int format,
    List<String> modules,
    List<String> changes,
    Map<String, String> unsafe,
    Map<String, String> own,
    Map<String, Long> libraries,
    double seconds,
    boolean complete) {
  static final int FORMAT = 3;
  static final ImportProfile NOTHING =
      new ImportProfile(FORMAT, List.of(), List.of(), Map.of(), Map.of(), Map.of(), 0, false);

  private static final Pattern NAME = Pattern.compile("[\\p{L}\\p{N}_.]+");

  ImportProfile {
    modules =
        modules == null
            ? List.of()
            : modules.stream()
                .filter(name -> name != null && NAME.matcher(name).matches())
                .toList();
    changes = changes == null ? List.of() : changes.stream().filter(Objects::nonNull).toList();
    unsafe = unsafe == null ? Map.of() : new TreeMap<>(unsafe);
    own = own == null ? Map.of() : new TreeMap<>(own);
    libraries = libraries == null ? Map.of() : new TreeMap<>(libraries);
  }

  @JsonIgnore
  boolean nothing() {
    return modules.isEmpty();
  }

  /** With what a start has told since. */
  ImportProfile with(
      ImportNotes notes, Map<String, String> ownNow, Map<String, Long> librariesNow) {
    var all = new LinkedHashSet<>(modules);
    all.addAll(notes.modules());
    var allChanges = new LinkedHashMap<String, String>();
    changes.forEach(line -> allChanges.putIfAbsent(subject(line), line));
    notes.changes().forEach(line -> allChanges.putIfAbsent(subject(line), line));
    var allOwn = new TreeMap<>(own);
    allOwn.putAll(ownNow);
    var allLibraries = new TreeMap<>(libraries);
    allLibraries.putAll(librariesNow);
    return new ImportProfile(
        FORMAT,
        new ArrayList<>(all),
        new ArrayList<>(allChanges.values()),
        unsafe,
        allOwn,
        allLibraries,
        seconds,
        complete);
  }

  /**
   * A variable's line ends with the module that was imported last. Only the first start's counts,
   * because a forked rank does not see the imports of its parent.
   */
  private static String subject(String change) {
    return change.startsWith("variable ") ? change.substring(0, change.lastIndexOf(' ')) : change;
  }

  /** Whether a parent that was made from the earlier knowledge would be made differently now. */
  boolean exceeds(ImportProfile earlier) {
    return modules.size() > earlier.modules.size() || changes.size() > earlier.changes.size();
  }

  /** Without modules that turned out to belong to each rank alone. */
  ImportProfile withUnsafe(Map<String, String> more) {
    var all = new TreeMap<>(unsafe);
    more.forEach(all::putIfAbsent);
    return new ImportProfile(FORMAT, modules, changes, all, own, libraries, seconds, complete);
  }

  ImportProfile took(double newest) {
    return new ImportProfile(FORMAT, modules, changes, unsafe, own, libraries, newest, complete);
  }

  ImportProfile completed(boolean now) {
    return new ImportProfile(FORMAT, modules, changes, unsafe, own, libraries, seconds, now);
  }
}
