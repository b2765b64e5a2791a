package dev.muster.benchmarks.frameworks;

import java.util.List;

/**
 * A script of this package, and how it is started.
 *
 * @param prefix words before the launcher's command
 * @param flags flags for {@code muster run}; torchrun does not get them
 * @param words the script's file and its arguments
 */
record Script(String python, List<String> prefix, List<String> flags, List<String> words) {
  static final String RANKS_ON_ONE_NODE = "--nproc-per-node=" + Kill.RANKS;
}
