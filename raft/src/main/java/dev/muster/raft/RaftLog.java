package dev.muster.raft;

import io.microraft.MembershipChangeMode;
import io.microraft.RaftEndpoint;
import io.microraft.RaftNode;
import io.microraft.RaftNodeStatus;
import io.microraft.model.message.AppendEntriesFailureResponse;
import io.microraft.model.message.AppendEntriesRequest;
import io.microraft.model.message.AppendEntriesSuccessResponse;
import io.microraft.model.message.InstallSnapshotRequest;
import io.microraft.model.message.PreVoteRequest;
import io.microraft.model.message.PreVoteResponse;
import io.microraft.model.message.RaftMessage;
import io.microraft.model.message.TriggerLeaderElectionRequest;
import io.microraft.model.message.VoteRequest;
import io.microraft.persistence.RestoredRaftState;
import io.microraft.transport.Transport;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One member of the masters' log, on MicroRaft. The log begins once all members have met for the
 * first time. Each member then knows the folder ids of the other members, and recognizes a member
 * that returns with an empty disk as a new member. The leader gives the new member the former
 * member's place and all committed entries.
 */
final class RaftLog implements SharedLog {
  private static final Logger LOG = LoggerFactory.getLogger(RaftLog.class);
  private static final long HELLO_NS = TimeUnit.MILLISECONDS.toNanos(250);
  private static final long REFUSAL_NS = TimeUnit.SECONDS.toNanos(3);
  private static final int GREETINGS_PER_WARNING = 240; // a minute
  private static final String BIRTH = "birth";
  private static final long AFTERWARDS_NS = TimeUnit.MILLISECONDS.toNanos(1); // clocks are coarse
  private static final byte HELLO = 0;
  private static final byte RAFT = 1;

  /**
   * The greeting that members send before they have a log, or after losing it until they have it
   * again.
   *
   * @param founders empty: the sender knows of no log yet
   */
  private record Hello(Master from, String terms, List<RaftEndpoint> founders) {
    byte[] bytes() {
      return RaftCodec.bytes(out -> {
        out.writeByte(HELLO);
        RaftCodec.master(out, from);
        out.writeUTF(terms);
        RaftCodec.masters(out, founders);
      });
    }
  }

  private final Records records;
  private final LogStore store;
  private final JournalStateMachine entries = new JournalStateMachine(this::noted);
  private final Master own;
  private final List<String> members;
  private final String terms;
  private final int commitsPerSnapshot;
  private final Random random;
  private final Host host;
  private final Listener listener;
  private final ElectionTieBreak precedence;
  private final LogBacktracking rewind = new LogBacktracking();
  private final Resignation resignation = new Resignation();
  private final Map<String, RaftEndpoint> seen = new HashMap<>(); // before there is a log
  private final Map<String, String> refused = new HashMap<>(); // terms by address
  private volatile boolean founded;
  private List<RaftEndpoint> founders = List.of();
  private RaftNode node; // null before there is a log
  private ScaledClock pace; // the Raft node's clock
  private Leadership leadership; // null: does not lead
  private long heardNs; // when a leader was last heard, or may have been before a restart
  private int resignedTerm; // the term whose leader has asked this member to succeed it
  private long greetings;
  private boolean claiming;
  private boolean changing;
  private boolean over;
  private String told; // the leader last named to the listener; null: none yet
  private byte[] toldNote = {};

  private RaftLog(
      Records records,
      Master own,
      List<String> members,
      String terms,
      int commitsPerSnapshot,
      Random random,
      Host host,
      Listener listener) {
    this.records = records;
    this.store = new LogStore(records);
    this.own = own;
    this.precedence = new ElectionTieBreak(own);
    this.members = List.copyOf(members);
    this.terms = terms;
    this.commitsPerSnapshot = commitsPerSnapshot;
    this.random = random;
    this.host = host;
    this.listener = listener;
  }

  /**
   * Starts a member, which continues any log that the records hold.
   *
   * @param own this member's address, which is one of {@code members}
   * @param commitsPerSnapshot a low value rewrites the state often; a high value makes a start read
   *     more entries
   * @throws IOException the records belong to other members, or cannot be read
   */
  static RaftLog start(
      Records records,
      String own,
      List<String> members,
      String terms,
      int commitsPerSnapshot,
      Random random,
      Host host,
      Listener listener)
      throws IOException {
    var birth = records.get(BIRTH);
    if (birth == null) {
      long fresh = random.nextLong();
      birth = RaftCodec.bytes(out -> RaftCodec.master(out, new Master(own, fresh)));
      records.put(BIRTH, birth);
      records.flush();
    }
    var self = RaftCodec.read(birth, RaftCodec::master);
    var log =
        new RaftLog(records, self, members, terms, commitsPerSnapshot, random, host, listener);
    var restored = log.store.restored();
    if (restored.isPresent()) {
      log.requireSame(restored.get().getInitialGroupMembers().getMembers());
    }
    host.execute(() -> log.begin(restored));
    return log;
  }

  private void requireSame(Collection<RaftEndpoint> then) throws IOException {
    var former = new TreeSet<String>();
    then.forEach(each -> former.add(((Master) each).address()));
    if (!former.equals(new TreeSet<>(members)) || !former.contains(own.address())) {
      throw new IOException(
          "the run has other masters: expected="
              + String.join(",", former)
              + " actual="
              + String.join(",", members)
              + "; use the command line with which it was started");
    }
  }

  // ---- until there is a log

  private void begin(Optional<RestoredRaftState> restored) {
    if (restored.isPresent()) {
      founders = List.copyOf(restored.get().getInitialGroupMembers().getMembers());
      startNode(restored);
    } else {
      seen.put(own.address(), own);
      foundWhenAllAreThere();
    }
    greet();
  }

  /** Greets the other members until this member belongs to the log. */
  private void greet() {
    if (over || node != null && node.getEffectiveMembers().getMembers().contains(own)) {
      return;
    }
    var hello = new Hello(own, terms, founders).bytes();
    members.stream().filter(each -> !each.equals(own.address())).forEach(m -> host.send(m, hello));
    if (node == null && ++greetings % GREETINGS_PER_WARNING == 0) {
      LOG.warn(
          "the run begins once all masters have met: missing={}; start them with the same"
              + " --masters, and let their ports through",
          members.stream().filter(each -> !seen.containsKey(each)).toList());
    }
    host.schedule(this::greet, HELLO_NS);
  }

  private void foundWhenAllAreThere() {
    if (seen.size() == members.size()) {
      found(members.stream().map(seen::get).toList());
    }
  }

  private void found(List<RaftEndpoint> by) {
    founders = by;
    LOG.info("the masters have a log: founders={} own={}", by, own);
    startNode(Optional.empty());
  }

  private void heard(Hello hello) {
    var from = hello.from();
    if (!hello.terms().equals(terms)) {
      refuse(hello);
      return;
    }
    if (!members.contains(from.address())) {
      return;
    }
    if (node == null && !hello.founders().isEmpty()) {
      found(hello.founders());
    } else if (node == null) {
      seen.put(from.address(), from);
      foundWhenAllAreThere();
    }
    if (node != null && hello.founders().isEmpty()) {
      host.send(from.address(), new Hello(own, terms, founders).bytes());
    }
    if (leadership != null && !changing) {
      replace(from);
    }
  }

  /**
   * A member of a log stays and answers; a member without a log greets a while longer, then fails.
   */
  private void refuse(Hello hello) {
    var other = hello.from().address();
    if (node != null && hello.founders().isEmpty() && members.contains(other)) {
      host.send(other, new Hello(own, terms, founders).bytes());
    }
    if (hello.terms().equals(refused.put(other, hello.terms()))) {
      return;
    }
    var reason =
        ("the masters were started with different jobs: other=%s differences=%s; use the"
                + " same command line on each, in a new folder")
            .formatted(other, String.join(",", differences(terms, hello.terms())));
    LOG.warn("{}", reason);
    host.schedule(
        () -> {
          if (node == null && !over) {
            fail(reason);
          }
        },
        REFUSAL_NS);
  }

  /** The names of the lines that only one of the two texts has. */
  private static List<String> differences(String ours, String theirs) {
    var one = ours.lines().toList();
    var other = theirs.lines().toList();
    return Stream.concat(one.stream(), other.stream())
        .filter(line -> !one.contains(line) || !other.contains(line))
        .map(line -> line.split("=", 2)[0])
        .distinct()
        .toList();
  }

  @Override
  public boolean isFounded() {
    return founded;
  }

  /**
   * Takes one step in replacing a master that lost its disk: removes the old member, or adds the
   * new member. The next step follows the newcomer's next greeting.
   */
  private void replace(Master newcomer) {
    var now = node.getCommittedMembers();
    if (now.getMembers().contains(newcomer)) {
      return;
    }
    var former =
        now.getMembers().stream()
            .filter(each -> ((Master) each).address().equals(newcomer.address()))
            .findFirst();
    LOG.info("a master has lost its disk and receives the log again: master={}", newcomer);
    changing = true;
    var change =
        former.isPresent()
            ? node.changeMembership(
                former.get(), MembershipChangeMode.REMOVE_MEMBER, now.getLogIndex())
            : node.changeMembership(
                newcomer, MembershipChangeMode.ADD_OR_PROMOTE_TO_FOLLOWER, now.getLogIndex());
    change.whenComplete((_, _) -> changing = false);
  }

  // ---- the log

  private void startNode(Optional<RestoredRaftState> restored) {
    pace = new ScaledClock(host, restored.isPresent(), members.size() == 1);
    var builder =
        RaftNode.newBuilder()
            .setGroupId(group())
            .setConfig(pace.config(commitsPerSnapshot, members.indexOf(own.address())))
            .setExecutor(pace)
            .setClock(pace)
            .setRandom(random)
            .setStore(store)
            .setStateMachine(entries)
            .setModelFactory(RaftCodec.MODELS)
            .setTransport(new Sending())
            .setRaftNodeReportListener(_ -> host.execute(this::look));
    if (restored.isPresent()) {
      builder.setRestoredState(restored.get());
    } else {
      builder.setLocalEndpoint(own).setInitialGroupMembers(founders);
    }
    heardNs = host.nowNs() - (restored.isPresent() ? 0 : ScaledClock.SILENCE_NS);
    node = builder.build();
    founded = true;
    node.start();
  }

  /**
   * Returns the Raft group id. Members whose founders have other folder ids belong to another log.
   */
  private String group() {
    var all = founders.stream().map(each -> (String) each.getId()).sorted().toList();
    return UUID.nameUUIDFromBytes(String.join(" ", all).getBytes(StandardCharsets.UTF_8))
        .toString();
  }

  private final class Sending implements Transport {
    @Override
    public void send(RaftEndpoint to, RaftMessage message) {
      if ((message instanceof PreVoteRequest || message instanceof VoteRequest) && hasPromised()) {
        return;
      }
      if (message instanceof PreVoteResponse answer && answer.isGranted()) {
        precedence.granted((Master) to, host.nowNs());
      }
      host.send(
          ((Master) to).address(),
          RaftCodec.bytes(out -> {
            out.writeByte(RAFT);
            RaftCodec.master(out, to);
            RaftCodec.message(out, message);
          }));
    }

    @Override
    public boolean isReachable(RaftEndpoint other) {
      return true;
    }
  }

  /**
   * Whether this member has answered a leader within the heartbeat timeout, and so supports no
   * other candidate, not even itself. MicroRaft asks for votes all the same when a message of
   * another term made it forget the leader.
   */
  private boolean hasPromised() {
    return promisedNs() > 0;
  }

  private long promisedNs() {
    return heardNs + ScaledClock.SILENCE_NS - host.nowNs();
  }

  @Override
  public CompletionStage<List<byte[]>> entries() {
    var known = new CompletableFuture<List<byte[]>>();
    host.execute(() -> known.complete(entries.kept()));
    return known;
  }

  @Override
  public void received(byte[] message) {
    host.execute(() -> {
      try {
        if (!over) {
          take(message);
        }
      } catch (IOException malformed) {
        LOG.warn("ignored a message from another master: {}", malformed.getMessage());
      }
    });
  }

  private void take(byte[] message) throws IOException {
    var raft =
        RaftCodec.read(
            message,
            in -> {
              if (in.readByte() == HELLO) {
                heard(new Hello(RaftCodec.master(in), in.readUTF(), RaftCodec.masters(in)));
                return null;
              }
              return own.equals(RaftCodec.master(in)) ? RaftCodec.readMessage(in) : null;
            });
    if (raft != null && node != null && raft.getGroupId().equals(node.getGroupId())) {
      boolean leads =
          raft instanceof AppendEntriesRequest || raft instanceof InstallSnapshotRequest;
      if (leads && raft.getTerm() >= node.getTerm().getTerm() && raft.getTerm() > resignedTerm) {
        heardNs = host.nowNs();
      }
      if (raft instanceof TriggerLeaderElectionRequest
          && raft.getTerm() == node.getTerm().getTerm()) {
        resignedTerm = raft.getTerm();
        heardNs = host.nowNs() - ScaledClock.SILENCE_NS; // the leader releases it from its promise
      }
      if (raft instanceof PreVoteRequest && leadership == null && hasPromised()) {
        host.schedule(() -> handle(raft), promisedNs() + AFTERWARDS_NS);
      } else {
        handle(raft);
      }
    }
  }

  /**
   * Followers time out on a silent leader one after the other. A pre-vote request that arrives
   * before this member's timeout is handled after it: a refused candidate asks again only after
   * most of a second.
   */
  private void handle(RaftMessage raft) {
    boolean late = raft instanceof PreVoteResponse && precedence.lets(host.nowNs());
    if (over || late) {
      return;
    }
    node.handle(raft);
    switch (raft) {
      case PreVoteResponse refused -> learnTerm(refused);
      case AppendEntriesFailureResponse refusal ->
          pace.together(() -> rewind.more(refusal).forEach(node::handle));
      case AppendEntriesSuccessResponse taken -> {
        rewind.found(taken.getSender());
        resignation.answered(taken);
      }
      case InstallSnapshotRequest sent -> answerIfKnown(sent);
      default -> {}
    }
  }

  private void answerIfKnown(InstallSnapshotRequest sent) {
    node.getReport()
        .thenAccept(now -> {
          boolean current = now.getResult().getTerm().getTerm() == sent.getTerm();
          long committed = now.getResult().getLog().getCommitIndex();
          LogBacktracking.tooFar(sent, own, committed)
              .filter(_ -> current)
              .ifPresent(answer -> new Sending().send(sent.getSender(), answer));
        });
  }

  /**
   * Learns a later term from a refused pre-vote. MicroRaft does not, and would ask in the old term
   * for ever. A made-up vote request tells it the term; no member grants that vote, since its last
   * log index is -1.
   */
  private void learnTerm(PreVoteResponse refused) {
    var known = node.getTerm();
    if (refused.getTerm() > known.getTerm() + 1 && known.getLeaderEndpoint() == null) {
      node.handle(
          RaftCodec.MODELS
              .createVoteRequestBuilder()
              .setGroupId(node.getGroupId())
              .setSender(refused.getSender())
              .setTerm(refused.getTerm())
              .setLastLogTerm(0)
              .setLastLogIndex(-1)
              .setSticky(true)
              .build());
    }
  }

  /** Notifies the listener of changes since the last look. */
  private void look() {
    if (over || node == null) {
      return;
    }
    if (records.failed()) {
      fail("the masters' log cannot be written: is the disk full?");
      return;
    }
    if (node.getStatus() == RaftNodeStatus.TERMINATED) {
      follow("");
      over = true;
      listener.replaced("another master has the place of this one; begin in a new folder");
      return;
    }
    var leader = (Master) node.getTerm().getLeaderEndpoint();
    pace.leads(own.equals(leader));
    if (!own.equals(leader)) {
      follow(leader == null ? "" : leader.address());
    } else if (leadership == null && !claiming && !resignation.begun()) {
      claim();
    }
  }

  private void follow(String leader) {
    if (leadership != null) {
      leadership.end();
      leadership = null;
    }
    if (!leader.equals(told)) {
      told = leader;
      listener.follows(leader);
    }
    if (!leader.isEmpty()) {
      resignation.succeeded();
    }
  }

  /** A leader knows all committed entries once an entry of its own term is committed. */
  private void claim() {
    claiming = true;
    long askedNs = host.nowNs();
    int term = node.getTerm().getTerm();
    node.<Long>replicate(JournalStateMachine.claim())
        .whenComplete((answer, failure) -> {
          var kept = failure == null ? entries.kept() : null;
          var note = entries.note();
          host.execute(() -> {
            claiming = false;
            boolean leads =
                own.equals(node.getTerm().getLeaderEndpoint()) && node.getTerm().getTerm() == term;
            if (failure == null && leads && !over && !resignation.begun()) {
              lead(answer.getResult(), kept, note, askedNs);
            } else {
              host.schedule(this::look, HELLO_NS);
            }
          });
        });
  }

  private void lead(long number, List<byte[]> kept, byte[] note, long askedNs) {
    told = own.address();
    leadership = new Leadership(node, host, number, kept, note, askedNs, this::lost);
    listener.leads(leadership);
  }

  /** A start replays many notes, and the listener gets only the last note. */
  private void noted() {
    host.execute(() -> {
      if (!over && !Arrays.equals(toldNote, entries.note())) {
        toldNote = entries.note();
        listener.noted(toldNote.clone());
      }
    });
  }

  private void lost() {
    follow("");
    host.schedule(this::look, HELLO_NS);
  }

  private void fail(String reason) {
    follow("");
    over = true;
    listener.failed(reason);
  }

  @Override
  public CompletionStage<Void> resign() {
    host.execute(() -> {
      boolean led = leadership != null && !over && members.size() > 1;
      if (leadership != null) {
        leadership.resign();
        follow("");
      }
      resignation.begin(led ? node : null, host);
    });
    return resignation.done();
  }

  @Override
  public CompletionStage<Void> close() {
    var closed = new CompletableFuture<Void>();
    host.execute(() -> {
      over = true;
      if (leadership != null) {
        leadership.end();
      }
      var ended = node == null ? CompletableFuture.completedFuture(null) : node.terminate();
      ended.whenComplete((_, _) -> {
        records.close();
        closed.complete(null);
      });
    });
    return closed;
  }
}
