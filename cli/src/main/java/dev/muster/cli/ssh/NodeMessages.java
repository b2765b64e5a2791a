package dev.muster.cli.ssh;

import java.util.List;
import java.util.Map;

/**
 * What the launcher and a host say to each other, one line of JSON each. The launcher sends a
 * {@link Question}, the host answers with {@link #MARK} and its {@link Facts}, and the launcher
 * sends a {@link Start}. After that each line of the launcher is a signal's number, or 0 for a
 * heartbeat, and the host's output is that of {@code muster run}.
 */
final class NodeMessages {
  /** Tells the answer from what the user's shell prints when it starts. */
  static final String MARK = "muster-ssh-node ";

  private NodeMessages() {}

  /**
   * What a host is asked before anything starts.
   *
   * @param folder the working folder
   * @param script a file that must be there; empty for none
   * @param name by which the user named the host
   * @param resumed the run whose token is wanted; empty for none
   */
  record Question(String folder, String script, String name, String resumed) {}

  /**
   * A host's answer.
   *
   * @param commit empty if unknown
   * @param problem why it cannot take part; empty if it can
   * @param address at which other hosts can probably reach it
   * @param port one that was free
   * @param token the resumed run's token; empty if it has none
   * @param named whether the resumed run was begun with a name
   */
  record Facts(
      String version,
      String commit,
      String problem,
      String address,
      int port,
      int gpus,
      String token,
      boolean named) {}

  /** The words after {@code muster run}, and the variables to add. */
  record Start(List<String> words, Map<String, String> environment) {}
}
