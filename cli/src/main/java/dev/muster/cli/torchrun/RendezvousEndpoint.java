package dev.muster.cli.torchrun;

import java.util.Optional;
import java.util.function.Predicate;
import java.util.regex.Pattern;

/**
 * Where the nodes of a job on several machines meet, as torchrun's flags say it. The same line is
 * typed on each of them; one has the master. Pure.
 *
 * @param host a name or an address
 * @param first whether this node has the master
 * @param rank this node's rank; null if not given
 */
public record RendezvousEndpoint(String host, int port, boolean first, Integer rank) {
  private static final Pattern THIS_MACHINE =
      Pattern.compile("(localhost|127(\\.\\d+){1,3}|\\[?::1]?|0\\.0\\.0\\.0|)");

  private static final Pattern ADDRESS =
      Pattern.compile("\\[(.*)](?::(\\d*))?|([^:]*)(?::(\\d*))?|(.*)");

  /**
   * What was said.
   *
   * @param nodes null: not said
   * @param rank this node's rank; null if not given
   * @param address HOST:PORT, or a host alone; null: not said
   * @param port without one in the address
   */
  record Said(Nodes nodes, Integer rank, String address, int port) {
    private boolean several() {
      return nodes != null && nodes.max() > 1;
    }
  }

  /** This cannot be started; the message says why, and what to do instead. */
  static final class Impossible extends Exception {
    private static final long serialVersionUID = 1;

    Impossible(String message) {
      super(message);
    }
  }

  /**
   * Judges the flags of one command.
   *
   * @param token whether this node has one, by which others know it
   * @param own whether a host is this machine
   * @return empty: all nodes are on this machine
   */
  static Optional<RendezvousEndpoint> of(Said said, boolean token, Predicate<String> own)
      throws Impossible {
    boolean later = said.rank != null && said.rank > 0;
    if (!said.several()) {
      if (later && said.nodes == null) {
        throw new Impossible(
            "this is node "
                + said.rank
                + " of a job on several machines: set their number with --nnodes N (PET_NNODES)");
      }
      return Optional.empty();
    }
    var at = parsed(said);
    boolean loopback = THIS_MACHINE.matcher(at.host).matches();
    if (said.address == null || loopback && !(token && said.rank != null)) {
      if (later) {
        throw new Impossible(
            "this is node "
                + said.rank
                + " of a job on several machines: set the rendezvous address with"
                + " --master-addr HOST --master-port PORT (PET_MASTER_ADDR, PET_MASTER_PORT);"
                + " without --node-rank (PET_NODE_RANK) all nodes are started on this machine");
      }
      return Optional.empty();
    }
    boolean here = loopback || own.test(at.host);
    if (!token) {
      throw new Impossible(
          "the nodes of this job meet at "
              + said.address
              + ", but have no token to authenticate each other: create one with muster"
              + " token, and set MUSTER_TOKEN to it (or to a file that contains it) on every"
              + " node; --nnodes N alone starts all nodes on this machine");
    }
    return Optional.of(
        new RendezvousEndpoint(
            at.host, at.port, said.rank == null ? here : said.rank == 0, said.rank));
  }

  private static RendezvousEndpoint parsed(Said said) {
    var match = ADDRESS.matcher(said.address == null ? "" : said.address);
    match.matches();
    var host =
        match.group(1) != null
            ? match.group(1)
            : match.group(3) != null ? match.group(3) : match.group(5);
    var digits = match.group(1) != null ? match.group(2) : match.group(4);
    boolean given = digits != null && !digits.isEmpty();
    return new RendezvousEndpoint(host, given ? Integer.parseInt(digits) : said.port, false, null);
  }
}
