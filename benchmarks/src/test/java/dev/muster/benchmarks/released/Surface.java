package dev.muster.benchmarks.released;

import java.nio.file.Path;
import java.util.SortedSet;

/**
 * One kind of interface that users program against, listed as lines that each state one fact. A
 * version is compatible with a release if it lists every line that the release listed.
 */
enum Surface {
  COMMANDS("commands.txt", scratch -> CommandSurface.commands()),
  KEYS("keys.txt", scratch -> CommandSurface.keys()),
  EXIT_CODES("exit-codes.txt", CommandSurface::exitCodes),
  BEANS("beans.txt", scratch -> MasterSurface.list(scratch, MasterSurface::beans)),
  ROUTES("routes.txt", scratch -> MasterSurface.list(scratch, MasterSurface::routes)),
  METRICS("metrics.txt", scratch -> MasterSurface.list(scratch, MasterSurface::metrics));

  private final String file;
  private final Lister lister;

  Surface(String file, Lister lister) {
    this.file = file;
    this.lister = lister;
  }

  private interface Lister {
    SortedSet<String> list(Path scratch) throws Exception;
  }

  /** The name of its file in the folder of a release. */
  String file() {
    return file;
  }

  /** The lines of the version on the class path; {@code scratch} is an empty folder. */
  SortedSet<String> list(Path scratch) throws Exception {
    return lister.list(scratch);
  }
}
