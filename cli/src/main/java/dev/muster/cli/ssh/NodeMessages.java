package dev.muster.cli.ssh;

import java.util.List;
import java.util.Map;

/**
 * The messages between the launcher and a host, one line of JSON each. The launcher sends a {@link
 * Question}, the host answers with {@link #MARK} and its {@link Facts}, and the launcher sends a
 * {@link Start}. After that each line of the launcher is a signal's number, or 0 for a heartbeat,
 * and the host's output is that of {@code muster run}.
 */
final class NodeMessages {
  /** Distinguishes the answer from the output of the user's shell at its start. */
  static final String MARK = "muster-ssh-node ";

  private NodeMessages() {}

  /**
   * The launcher's question to a host before anything starts.
   *
   * @param folder the working folder
   * @param script a file that must be there; empty for none
   * @param name the name by which the user named the host
   * @param resumed the run whose token is wanted; empty for none
   */
  record Question(String folder, String script, String name, String resumed) {}

  /**
   * A host's answer.
   *
   * @param commit empty if unknown
   * @param problem why the host cannot take part; empty if it can
   * @param address the address at which other hosts can probably reach this host
   * @param port a port that was free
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
