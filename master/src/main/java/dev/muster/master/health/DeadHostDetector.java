package dev.muster.master.health;

import dev.muster.protocol.NodeId;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;

/**
 * Whether the host of a node that falls silent is gone. Nodes on other hosts knock there, and its
 * kernel answers as long as it has power and a network, however busy its processes are. Who has
 * never reached it is no witness: there may be a firewall between them.
 *
 * <pre>
 *   no way known ──knock, answered──► proved ──silent──► witnesses knock ──one answered──► lives
 *                                                                        └─none answered─► gone
 * </pre>
 *
 * <p>Pure; used by one thread. Times are monotonic ns of the master's clock.
 */
public final class DeadHostDetector {
  /** So many hosts have to say that none answers, as far as there are others. */
  static final int NEEDED = 2;

  /** So many hosts are to know the way, and are asked: one may be lost at the same moment. */
  static final int PROVED = 3;

  /** Then others are tried, and late answers are void. */
  private static final long PROOF_NS = 10_000_000_000L;

  /**
   * When more nodes are late at once, most likely the master is, and three questions about each
   * would make it later still. The timeout of heartbeats then decides.
   */
  static final int CROWD = 64;

  private static final int LOOKS = 25; // within the silence that is allowed

  /** A decision looks at every node, and in a fleet some heartbeat is always about to be late. */
  private static final long PAUSE_PER_NODE_NS = 200_000;

  /**
   * A node as the master sees it.
   *
   * @param machine nodes on one host name the same
   * @param door where to knock; empty: nowhere
   * @param heardNs when it was heard of last
   */
  public record Seen(NodeId node, String machine, String door, long heardNs) {}

  /** A witness is to knock. */
  public record Question(long number, NodeId witness, String door) {}

  /**
   * What follows from who was heard of when.
   *
   * @param againNs when to decide again; empty: not before another node comes
   */
  public record Decision(List<Question> questions, OptionalLong againNs) {}

  /**
   * What the witnesses have found out about a silent node.
   *
   * @param gone whether the node's host answered no witness
   * @param by the witness that the host answered or, if gone, those it did not answer, in order
   * @param askedNs what was heard of the node since then says more than this
   */
  public record Verdict(NodeId about, boolean gone, List<NodeId> by, long askedNs) {}

  /** What is known of the way to one host. */
  private static final class Way {
    private final String door;
    private final Set<NodeId> proved = new TreeSet<>();
    private long proofAtNs = Long.MIN_VALUE;
    private long askAtNs = Long.MIN_VALUE;
    private List<NodeId> answered = List.of(); // at the latest silence

    Way(String door) {
      this.door = door;
    }
  }

  /** Open questions about one node. */
  private static final class Inquest {
    private final NodeId about;
    private final Way way;
    private final boolean silent; // else only the way is in question
    private final long askedNs;
    private final Set<NodeId> asked = new HashSet<>();
    private final Set<NodeId> heard = new TreeSet<>();
    private int needed;

    Inquest(NodeId about, Way way, boolean silent, long askedNs) {
      this.about = about;
      this.way = way;
      this.silent = silent;
      this.askedNs = askedNs;
    }

    boolean knows(NodeId witness) {
      return asked.contains(witness) || heard.contains(witness);
    }
  }

  private final long silenceNs;
  private final Map<NodeId, Way> ways = new HashMap<>();
  private final Map<Long, Inquest> open = new HashMap<>(); // by the number of each question
  private final Map<NodeId, Inquest> missed = new HashMap<>(); // since this master began
  private long number;

  /**
   * Creates a detector that has asked no witness yet.
   *
   * @param silenceNs after which others are asked; too short: many needless questions, too long: a
   *     loss is noticed late
   */
  public DeadHostDetector(long silenceNs) {
    this.silenceNs = silenceNs;
  }

  /** Answers to questions of former masters mean nothing to this one. */
  public void masterStarted(long incarnation) {
    number = incarnation << Integer.SIZE;
    open.clear();
    missed.clear();
  }

  /** The node was given up: it says nothing of others, and comes back by another way. */
  public void lost(NodeId node) {
    ways.remove(node);
    missed.remove(node);
    open.values().removeIf(inquest -> inquest.about.equals(node));
    ways.values().forEach(way -> way.proved.remove(node));
  }

  /**
   * Decides which nodes are to probe which hosts now.
   *
   * @param nodes that have a link, in the order of their names
   */
  public Decision decide(List<Seen> nodes, long nowNs) {
    open.values().removeIf(inquest -> nowNs - inquest.askedNs > PROOF_NS);
    if (nodes.stream().map(Seen::machine).distinct().limit(2).count() < 2) {
      return new Decision(List.of(), OptionalLong.empty());
    }
    var questions = new ArrayList<Question>();
    boolean crowd = nodes.stream().filter(node -> !isHeard(node, nowNs)).count() > CROWD;
    long nextNs = Long.MAX_VALUE;
    for (int at = 0; at < nodes.size(); at++) {
      var about = nodes.get(at);
      if (!about.door().isEmpty()) {
        var way =
            ways.compute(
                about.node(),
                (_, known) ->
                    known != null && known.door.equals(about.door())
                        ? known
                        : new Way(about.door()));
        boolean silent = nowNs - about.heardNs() > silenceNs;
        way.answered = silent ? way.answered : List.of();
        if (silent && !crowd && nowNs >= way.askAtNs) {
          var inquest = new Inquest(about.node(), way, true, nowNs);
          ask(inquest, List.copyOf(way.proved), questions);
        } else if (!silent && !crowd && way.proved.size() < PROVED && nowNs >= way.proofAtNs) {
          way.proofAtNs = nowNs + PROOF_NS;
          var inquest = new Inquest(about.node(), way, false, nowNs);
          ask(inquest, strangers(way, nodes, at, nowNs), questions);
        }
        nextNs = Math.min(nextNs, silent ? nowNs : about.heardNs() + silenceNs + 1);
      }
    }
    long pauseNs = Math.clamp(nodes.size() * PAUSE_PER_NODE_NS, silenceNs / LOOKS, silenceNs / 2);
    return new Decision(
        questions,
        nextNs == Long.MAX_VALUE
            ? OptionalLong.empty()
            : OptionalLong.of(Math.max(nextNs, nowNs + pauseNs)));
  }

  /**
   * Chooses the nodes that probe a group's missing nodes while a new master waits for them. The
   * other nodes have trained with them, so they are known to have a route.
   *
   * @param missing the group's nodes that have not been seen since this master started
   * @param here the group's nodes that are linked to this master
   */
  public List<Question> ask(List<Seen> missing, List<Seen> here, long nowNs) {
    var questions = new ArrayList<Question>();
    for (var about : missing) {
      var inquest =
          missed.computeIfAbsent(
              about.node(), node -> new Inquest(node, new Way(about.door()), true, nowNs));
      var machines = new HashSet<>(Set.of(about.machine()));
      here.stream()
          .filter(node -> inquest.knows(node.node()))
          .forEach(node -> machines.add(node.machine()));
      var witnesses =
          here.stream()
              .filter(node -> !inquest.knows(node.node()) && machines.add(node.machine()))
              .map(Seen::node)
              .limit(PROVED)
              .toList();
      ask(inquest, witnesses, questions);
      boolean onlyTwo =
          Stream.concat(missing.stream(), here.stream()).map(Seen::machine).distinct().count() == 2;
      inquest.needed = onlyTwo ? 1 : NEEDED;
    }
    return questions;
  }

  private void ask(Inquest inquest, List<NodeId> witnesses, List<Question> questions) {
    inquest.needed = Math.min(NEEDED, witnesses.size());
    for (var witness : witnesses) {
      inquest.way.askAtNs = inquest.askedNs + (inquest.silent ? silenceNs : 0);
      inquest.asked.add(witness);
      open.put(++number, inquest);
      questions.add(new Question(number, witness, inquest.way.door));
    }
  }

  /** Nodes that may know the way, from the far side of the list: neighbours often fail together. */
  private List<NodeId> strangers(Way way, List<Seen> nodes, int at, long nowNs) {
    var machines = new HashSet<String>();
    machines.add(nodes.get(at).machine());
    nodes.stream()
        .filter(n -> way.proved.contains(n.node()))
        .limit(way.proved.size())
        .forEach(n -> machines.add(n.machine()));
    var strangers = new ArrayList<NodeId>();
    for (int i = 0; i < nodes.size() && way.proved.size() + strangers.size() < PROVED; i++) {
      var each = nodes.get((at + nodes.size() / 2 + i) % nodes.size());
      if (isHeard(each, nowNs) && machines.add(each.machine())) {
        strangers.add(each.node());
      }
    }
    return strangers;
  }

  /**
   * Returns the witnesses that a node's host has answered since the node fell silent; empty if none
   * was asked.
   */
  public List<NodeId> answeredTo(NodeId about) {
    var way = ways.get(about);
    return way == null ? List.of() : way.answered;
  }

  private boolean isHeard(Seen node, long nowNs) {
    return nowNs - node.heardNs() <= silenceNs;
  }

  /**
   * A witness has knocked.
   *
   * @param answered whether the host did
   * @return what is known now of a node that was silent, once it is
   */
  public Optional<Verdict> told(long question, NodeId witness, boolean answered) {
    var inquest = open.remove(question);
    if (inquest == null || !inquest.asked.remove(witness)) {
      return Optional.empty();
    }
    if (!inquest.silent) {
      if (answered) {
        inquest.way.proved.add(witness);
      }
      return Optional.empty();
    }
    inquest.heard.add(witness);
    if (!answered && inquest.heard.size() < inquest.needed) {
      return Optional.empty();
    }
    inquest.asked.clear(); // who is answered says so before the others have given up
    inquest.way.answered = answered ? List.of(witness) : List.of();
    var by = answered ? inquest.way.answered : List.copyOf(inquest.heard);
    return Optional.of(new Verdict(inquest.about, !answered, by, inquest.askedNs));
  }
}
