package dev.muster.cli.rendezvous;

import dev.muster.cli.rendezvous.Announcement.Phase;
import dev.muster.cli.rendezvous.Liveness.Sighting;
import dev.muster.cli.rendezvous.Liveness.Verdict;
import dev.muster.master.wiring.SignedRevision;
import dev.muster.protocol.job.Revision;
import dev.muster.protocol.run.MasterAddresses;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;

/**
 * One node's side of the rendezvous: it reads and probes what {@link RendezvousRules} needs. It has
 * no clock and no thread, so tests can interleave many. One thread.
 *
 * <p>A look costs up to three probes. While the holders answer, only they poll the storage, and the
 * others read it when a {@link Bulletin} has news. Only seat holders read the announcements of all
 * nodes, and only while the answer can change something.
 */
final class Participant {
  /** In heartbeats: how often a holder lists the records although no other holder has news. */
  private static final int READ_EVERY = 2;

  /** In heartbeats: for how long it vouches for what it has read. */
  private static final int VOUCHED_FOR = 6;

  /** In heartbeats: how often it looks for files that were deleted or replaced. */
  private static final int AUDIT_EVERY = 20;

  /** In heartbeats: for how long a newcomer leaves a forged record to the nodes that run. */
  private static final int FORGERY_AWAITED = 30;

  /** A forged version this far ahead is deleted, so that forgeries cannot use up the numbers. */
  private static final long VERSIONS_AHEAD_MAX = 1_000_000;

  private record Reading(long version, long atNs) {}

  private final RendezvousStore store;
  private final Applicant own;
  private final Function<List<NodeAddress>, List<Probe>> probes;
  private final long heartbeatNs;
  private final long arrivedNs;
  private final Map<NodeAddress, Liveness> watched = new HashMap<>();
  private final Map<NodeAddress, Long> rollCallsHeard = new HashMap<>();
  private final AtomicLong rollCalls = new AtomicLong();
  private final AtomicLong summons = new AtomicLong();

  private RunRecord record;
  private boolean joined;
  private boolean sawRunning;
  private long ledNs;
  private Map<String, Phase> others; // living nodes by name; null: not counted in this round
  private long countedNs;
  private List<NodeAddress> lost = List.of(); // the holders that were gone at the last look
  private Membership membership;
  private boolean following; // the last look found nothing to do
  private boolean holdersStay; // all have answered the last probe, and none is leaving
  private volatile Reading reading; // null before the first record
  private boolean relied; // the last look left the storage to the holders
  private long auditedNs;
  private long summonsAtNameCheck;
  private boolean rereadDue; // the file of the known version may have been overwritten
  private Revision revision = Revision.NONE; // as stored at the last audit
  private String refusal = "";
  private Set<String> announced = Set.of(); // in this round, at the last audit

  Participant(
      RendezvousStore store,
      Applicant own,
      Function<List<NodeAddress>, List<Probe>> probes,
      long heartbeatNs,
      long nowNs) {
    this.store = store;
    this.own = own;
    this.probes = probes;
    this.heartbeatNs = heartbeatNs;
    this.arrivedNs = nowNs;
  }

  /** Returns the node's place after the last look; empty until it has joined. */
  Optional<Membership> membership() {
    return Optional.ofNullable(membership);
  }

  /** Returns whether this node holds a seat and has found no other living node. */
  boolean lonely() {
    return others != null && others.isEmpty();
  }

  /** Returns whether the last look found a leader, and every seat with a holder that stays. */
  boolean isCalm() {
    return following && holdersStay && membership.led();
  }

  /**
   * Returns the time until the next look. It is short if this node may have to replace a master
   * soon. A lone master watches no other. One of several need not hurry while all answer, since a
   * holder's silence counts from its last answer.
   */
  long pauseNs(NodeStatus status) {
    long urgentNs = heartbeatNs * 2 / 5;
    if (membership == null || status.phase() != Phase.PRESENT) {
      return urgentNs;
    }
    boolean seated = !membership.seat().isEmpty();
    if (membership.record().round().size() == 1) {
      return seated && membership.led() ? heartbeatNs * 2 : urgentNs;
    }
    return !seated ? heartbeatNs * 2 : isCalm() ? heartbeatNs : urgentNs;
  }

  /** Returns what this node tells those that probe it. Any thread. */
  Bulletin bulletin(long nowNs) {
    var last = reading;
    boolean fresh = last != null && nowNs - last.atNs() <= VOUCHED_FOR * heartbeatNs;
    return new Bulletin(fresh ? last.version() : 0, rollCalls.get());
  }

  /** Returns how often this node has learned that its announcement may be gone. Any thread. */
  long summons() {
    return summons.get();
  }

  /** Returns the message about the last file that was not authentic, or an empty text. */
  String refusal() {
    return refusal;
  }

  Decision look(long nowNs, NodeStatus status) throws IOException {
    var answers = following ? askHolders() : null;
    boolean current = following && !rereadDue && isCurrent(nowNs, status, answers);
    following = false;
    rereadDue |= relied && !current;
    relied = current && membership.seat().isEmpty();
    var stored = current ? null : store.records(rereadDue ? null : record);
    if (stored != null && stored.endInForgery()) {
      return supersede(nowNs, stored);
    }
    rereadDue = false;
    var found = current ? record : stored.authentic();
    if (joined && found != null && !found.id().equals(record.id())) {
      return new Decision.Refuse("another run has begun in the checkpoint location");
    }
    if (joined && (found == null || found.version() < record.version())) {
      rollCalls.incrementAndGet();
      summons.incrementAndGet();
      store.restoreToken();
      return new Decision.Propose(record); // The files were deleted while the run trains.
    }
    if (joined && found.round().number() < record.round().number()) {
      // A node that lagged has superseded an overwritten record with an earlier one.
      return new Decision.Propose(record.after(found.version()));
    }
    if (found != null && (record == null || !found.round().equals(record.round()))) {
      ledNs = nowNs;
      others = null;
      answers = null;
      auditedNs = nowNs;
      announced = Set.of();
    }
    if (found != null && !current) {
      reading = new Reading(found.version(), nowNs);
    }
    record = found;
    boolean running = record != null && record.outcome() == null;
    sawRunning |= running;
    if (running && status.outcome() != null) {
      readRevision();
    }
    if (running && revision.number() > record.revision().number()) {
      return new Decision.Propose(record.revised(revision));
    }
    var holders =
        running
            ? sightings(nowNs, status, answers == null ? askHolders() : answers)
            : Map.<String, Sighting>of();
    boolean led =
        holders.values().stream().anyMatch(h -> h.verdict() == Verdict.ALIVE && h.hasLeader());
    ledNs = led ? nowNs : ledNs;
    if (running && isCountDue(nowNs, status, led)) {
      count(holders);
      countedNs = nowNs;
    }
    var now =
        new Situation(
            own,
            status,
            record,
            holders,
            joined,
            sawRunning,
            record == null && store.namesSeen() < 2,
            others == null
                ? 0
                : (int) others.values().stream().filter(Phase.PRESENT::equals).count(),
            nowNs - arrivedNs,
            nowNs - ledNs);
    lost = now.seats(Verdict.GONE).stream().map(seat -> found.round().holders().get(seat)).toList();
    var decision = RendezvousRules.decide(now);
    joined |= decision instanceof Decision.Follow;
    if (decision instanceof Decision.Follow) {
      membership = membershipIn(now, led);
      following = true;
      restoreName();
      if (now.seated() && nowNs - auditedNs >= AUDIT_EVERY * heartbeatNs) {
        auditedNs = nowNs;
        audit();
      }
    }
    return decision;
  }

  /**
   * Repeats the newest authentic record above a forged one. Deleting the forgery instead could hit
   * a record that another node has just created in its place.
   */
  private Decision supersede(long nowNs, RendezvousStore.Records stored) throws IOException {
    var newest = stored.authentic();
    if (joined && isReplaced(stored)) {
      return new Decision.Refuse("another run has begun in the checkpoint location");
    }
    if (!joined && newest == null) {
      return new Decision.Refuse(
          "this node's token or --name is not that of the running nodes; set the same MUSTER_TOKEN"
              + " on all nodes, or on none");
    }
    if (!joined && nowNs - arrivedNs < FORGERY_AWAITED * heartbeatNs) {
      return new Decision.Wait("its newest record is not signed with its token");
    }
    if (joined && (newest == null || newest.version() < record.version())) {
      newest = record;
    }
    long forged = stored.versions().getFirst();
    refusal =
        "refused a record that this run did not sign, and continues with its own; find out who can"
            + " write to the checkpoint location: file="
            + RendezvousStore.recordFile(forged);
    if (forged - newest.version() > VERSIONS_AHEAD_MAX) {
      store.discard(forged);
      return new Decision.Wait("its newest record is not signed with its token");
    }
    return new Decision.Propose(newest.after(Math.max(forged, newest.version())));
  }

  /** Starting over deletes the nodes' names, and a change of the token deletes the records. */
  private boolean isReplaced(RendezvousStore.Records stored) throws IOException {
    return store.claimOf(own.node().name()).node() == null
        || stored.authentic() == null && !stored.versions().contains(record.version());
  }

  /** Claims this node's name again if the claim was deleted with the run's other files. */
  private void restoreName() throws IOException {
    if (summonsAtNameCheck == summons.get()) {
      return;
    }
    var claim = store.claimOf(own.node().name());
    if (claim.node() == null) {
      store.claim(claim, own.node());
    }
    summonsAtNameCheck = summons.get();
  }

  private void readRevision() throws IOException {
    store
        .revision(record)
        .read()
        .ifPresentOrElse(found -> revision = found, () -> refusal = SignedRevision.REFUSAL);
  }

  /** Returns whether the known record can be taken for the newest without asking the storage. */
  private boolean isCurrent(long nowNs, NodeStatus status, Map<NodeAddress, Probe> answers) {
    if (status.ending()
        || answers.values().stream()
            .anyMatch(
                probe -> probe.kind() != Probe.Kind.ANSWERED || probe.phase() == Phase.LEFT)) {
      return false;
    }
    long newest =
        answers.values().stream().mapToLong(probe -> probe.bulletin().version()).max().orElse(0);
    if (membership.seat().isEmpty()) {
      return newest == record.version();
    }
    boolean complete = record.round().holders().size() == record.round().size();
    return complete
        && membership.led()
        && newest <= record.version()
        && nowNs - reading.atNs() < READ_EVERY * heartbeatNs;
  }

  /** The next masters wait for the nodes that are announced, so none may be missing for long. */
  private void audit() throws IOException {
    var found = store.announced(record.round().number());
    if (!found.containsAll(announced)) {
      rollCalls.incrementAndGet();
    }
    announced = found;
    rereadDue = true;
    readRevision();
  }

  private Map<NodeAddress, Probe> askHolders() {
    var remote = new ArrayList<>(record.round().holders().values());
    remote.remove(own.node());
    watched.keySet().retainAll(remote);
    rollCallsHeard.keySet().retainAll(remote);
    var replies = probes.apply(remote).iterator();
    var answers = new HashMap<NodeAddress, Probe>();
    for (var holder : remote) {
      var probe = replies.next();
      answers.put(holder, probe);
      if (probe.bulletin().rollCalls() > rollCallsHeard.getOrDefault(holder, 0L)) {
        rollCallsHeard.put(holder, probe.bulletin().rollCalls());
        summons.incrementAndGet();
      }
    }
    holdersStay =
        record.round().holders().size() == record.round().size()
            && answers.values().stream()
                .allMatch(
                    probe -> probe.kind() == Probe.Kind.ANSWERED && probe.phase() == Phase.PRESENT);
    return answers;
  }

  private Map<String, Sighting> sightings(
      long nowNs, NodeStatus status, Map<NodeAddress, Probe> answers) throws IOException {
    var round = record.round();
    var sightings = new LinkedHashMap<String, Sighting>();
    for (var seat : round.holders().entrySet()) {
      var holder = seat.getValue();
      if (holder.equals(own.node())) {
        boolean hasLeader = status.hasLeader() && status.round() == round.number();
        sightings.put(seat.getKey(), new Sighting(Verdict.ALIVE, status.phase(), hasLeader));
        continue;
      }
      var probe = answers.get(holder);
      var stored =
          probe.kind() == Probe.Kind.ANSWERED
              ? null
              : store.announcement(round.number(), holder).orElse(null);
      var liveness = watched.computeIfAbsent(holder, _ -> new Liveness(heartbeatNs));
      sightings.put(seat.getKey(), liveness.observe(nowNs, probe, stored));
    }
    return sightings;
  }

  private boolean isCountDue(long nowNs, NodeStatus status, boolean led) {
    if (record.round().seatOf(own.node()).isEmpty()) {
      return false;
    }
    if (others == null || status.phase() == Phase.LEAVING) {
      return true;
    }
    boolean mayGrow = record.round().size() == 1 && record.attempt().joinable();
    return (mayGrow || !led) && nowNs - countedNs >= 2 * heartbeatNs;
  }

  /** A node that has not noticed this round yet is still announced in an earlier one. */
  private void count(Map<String, Sighting> holders) throws IOException {
    var round = record.round();
    var known = new LinkedHashSet<>(round.holders().values());
    boolean settled = others != null && holders.values().stream().anyMatch(Sighting::hasLeader);
    long oldest = settled ? round.number() : round.since();
    for (long number = oldest; number <= round.number(); number++) {
      store.otherNodes(number, own.node()).stream()
          .filter(node -> node.phase() != Phase.LEFT)
          .forEach(node -> known.add(node.node()));
    }
    known.remove(own.node());
    if (others == null) {
      lost.forEach(known::remove); // A new master does not wait for another probe to time out.
    }
    var nodes = List.copyOf(known);
    var answers = probes.apply(nodes);
    others = new TreeMap<>();
    for (int i = 0; i < nodes.size(); i++) {
      if (answers.get(i).reached() && answers.get(i).phase() != Phase.LEFT) {
        others.put(nodes.get(i).name(), answers.get(i).phase());
      }
    }
  }

  private Membership membershipIn(Situation now, boolean led) {
    var round = record.round();
    var first =
        now.seats(Verdict.ALIVE).stream()
            .map(round.holders()::get)
            .filter(holder -> holder.launch().equals(own.node().launch()))
            .findFirst();
    var addresses = new TreeMap<String, String>();
    for (var seat : round.seats()) {
      var holder = now.seats(Verdict.GONE).contains(seat) ? null : round.holders().get(seat);
      addresses.put(seat, holder == null ? MasterAddresses.VACANT : holder.master());
    }
    var nodes = new ArrayList<>(List.of(own.node().name()));
    nodes.addAll(others == null ? List.of() : others.keySet());
    var seat = round.seatOf(own.node()).orElse("");
    return new Membership(
        record,
        new MasterAddresses(round.number(), addresses, nodes),
        seat,
        first.filter(own.node()::equals).isPresent(),
        led,
        seat.isEmpty()
            ? now.anyLivingHolder(holder -> holder.phase() == Phase.PRESENT)
            : now.stayingNodes() > 0,
        now.anyLivingHolder(holder -> holder.phase() == Phase.STOPPING));
  }
}
