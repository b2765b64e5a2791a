package dev.muster.worker.agent;

import dev.muster.protocol.Generation;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.core.Buggify;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.NodeHistory;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.MasterAddresses;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * The agent's side of its conversation with the master: who it is, whether it may be obeyed, the
 * lease.
 *
 * <p>What must not be lost (ends and results of workers) is kept while there is no master and told
 * after its welcome; everything else the master learns from the registration.
 *
 * <p>The only node of a run on loopback may be suspended together with its master, and no other
 * node could take over its ranks. While its link is up, only this agent enforces the lease, and it
 * does not count the time in which it was stopped itself.
 */
final class MasterLink {
  private static final int MAX_KEPT = 1024;

  /** The lease that workers and the warden are given when they are not to enforce one. */
  static final long UNLIMITED_NS = Duration.ofDays(3650).toNanos();

  /** A lease has at least so many heartbeats, so a longer gap is a pause of this process. */
  private static final int GAPS_PER_LEASE = 5;

  private final AgentSettings settings;
  private final List<ToMaster> kept = new ArrayList<>();
  private ToAgent.Welcome welcome; // null before the first master
  private boolean up;
  private boolean registered; // on this link: what a later look shows may be older than its orders
  private boolean welcomed;
  private Generation seen = Generation.NONE;
  private Lease lease; // null before the first welcome
  private boolean onlyNode;
  private long awakeNs; // when the lease was last looked at
  private long registeredAtNs;
  private long sequence;

  MasterLink(AgentSettings settings) {
    this.settings = settings;
  }

  void up() {
    up = true;
    registered = false;
    welcomed = false;
  }

  void down(Effects<AgentEvent> fx) {
    up = false;
    welcomed = false;
    fx.cancel(AgentEvent.Timer.BEAT.name());
    if (onlyNode) {
      excusePause(fx);
      onlyNode = false;
      renew(lease, fx);
    }
    awaitMaster(fx);
  }

  /** From now on a master must welcome this agent in time. */
  void awaitMaster(Effects<AgentEvent> fx) {
    long leaseNs = lease == null ? 0 : Math.max(0, lease.deadlineNs() - fx.nowNs());
    var due = new AgentEvent.Due(AgentEvent.Timer.RECONNECT);
    fx.timer(due.key(), leaseNs + settings.reconnectNs(), due);
  }

  /** The first leader of a new round waits as long for this node, so its ranks may live on. */
  void awaitRound(Effects<AgentEvent> fx) {
    if (lease != null && !leaseExpired(fx)) {
      renew(Lease.granted(fx.nowNs(), MasterAddresses.LEASES_TO_BEGIN * welcome.leaseNs()), fx);
      awaitMaster(fx);
    }
  }

  void register(
      List<ToMaster.WorkerReport> workers,
      List<ToMaster.Snapshot> snapshots,
      NodeHistory history,
      Effects<AgentEvent> fx) {
    if (up && !registered) {
      registered = true;
      registeredAtNs = fx.nowNs();
      fx.send(
          PeerId.MASTER,
          new ToMaster.Register(
              settings.node(),
              settings.incarnation(),
              settings.host(),
              settings.slots(),
              seen,
              workers,
              snapshots,
              settings.bulk(),
              settings.domains(),
              settings.machine(),
              settings.door(),
              settings.line().ranks(),
              welcome == null ? settings.line().terms() : Map.of(),
              history));
    }
  }

  /**
   * @return whether this master may be obeyed: its incarnation is not older than one obeyed before
   */
  boolean welcome(ToAgent.Welcome from, Effects<AgentEvent> fx) {
    if (welcome != null && from.masterIncarnation() < welcome.masterIncarnation()) {
      refuse(
          Generation.NONE,
          "welcome of an older master: expected at least incarnation="
              + welcome.masterIncarnation()
              + " actual="
              + from.masterIncarnation(),
          fx);
      return false;
    }
    var job = settings.line().applyTo(from.job());
    welcome =
        new ToAgent.Welcome(
            from.run(), from.masterIncarnation(), from.leaseNs(), from.beatNs(), job);
    boolean again = welcomed; // at the start of a round; the lease was renewed since the first
    welcomed = true;
    fx.cancel(AgentEvent.Timer.RECONNECT.name());
    long leaseNs = fx.buggified(Buggify.LEASE_SHORT, 0) ? from.leaseNs() * 2 / 3 : from.leaseNs();
    if (!again) {
      renew(Lease.granted(registeredAtNs, leaseNs), fx); // its terms hold, also if they are shorter
    }
    kept.forEach(m -> fx.send(PeerId.MASTER, m));
    kept.clear();
    return true;
  }

  void beat(ToMaster.NodeDigest digest, Effects<AgentEvent> fx) {
    if (welcomed) {
      excusePause(fx);
      lease = lease.sent(digest.sequence(), fx.nowNs());
      fx.send(PeerId.MASTER, new ToMaster.Beat(List.of(digest)));
    }
  }

  void acknowledged(ToAgent.Lease answer, Effects<AgentEvent> fx) {
    excusePause(fx);
    boolean wasOnlyNode = onlyNode;
    onlyNode = answer.onlyNode() && settings.door().startsWith("127.");
    Lease longer = lease.acknowledged(answer.sequence());
    if (longer.deadlineNs() - lease.deadlineNs() > 0 || onlyNode != wasOnlyNode) {
      renew(longer, fx);
    } else {
      lease = longer;
    }
  }

  private void excusePause(Effects<AgentEvent> fx) {
    if (onlyNode) {
      long gapNsMax = Math.max(2 * welcome.beatNs(), welcome.leaseNs() / GAPS_PER_LEASE);
      lease = lease.postponed(Math.max(0, fx.nowNs() - awakeNs - gapNsMax));
    }
    awakeNs = fx.nowNs();
  }

  private void renew(Lease next, Effects<AgentEvent> fx) {
    lease = next;
    fx.perform(new AgentAction.RenewLease(lease.deadlineNs() + (onlyNode ? UNLIMITED_NS : 0)));
    armLease(fx);
  }

  void armLease(Effects<AgentEvent> fx) {
    var due = new AgentEvent.Due(AgentEvent.Timer.LEASE);
    fx.timer(due.key(), Math.max(0, lease.deadlineNs() - fx.nowNs()), due);
  }

  boolean leaseExpired(Effects<AgentEvent> fx) {
    excusePause(fx);
    return lease != null && lease.expired(fx.nowNs());
  }

  /** Sends, or keeps for the next master what must not be lost. */
  void tell(ToMaster message, Effects<AgentEvent> fx) {
    if (welcomed) {
      fx.send(PeerId.MASTER, message);
      if (fx.buggified(Buggify.REPORT_TWICE, 0)) {
        fx.send(PeerId.MASTER, message);
      }
    } else if (message instanceof ToMaster.WorkerReady
        || message instanceof ToMaster.WorkerExited
        || message instanceof ToMaster.MemoryShort
        || message instanceof ToMaster.WorkerFinished) {
      kept.add(message);
      if (kept.size() > MAX_KEPT) {
        kept.removeFirst();
      }
    }
  }

  void refuse(Generation generation, String what, Effects<AgentEvent> fx) {
    fx.note(
        "agent.refused",
        "refused a command from the master: generation="
            + generation
            + " seen="
            + seen
            + " order="
            + what);
    if (up) {
      fx.send(PeerId.MASTER, new ToMaster.Refused(settings.node(), generation, seen, what));
    }
  }

  /** Whether an order of this generation is still current; from now on older ones are not. */
  boolean admit(Generation generation) {
    if (generation.isBefore(seen)) {
      return false;
    }
    seen = generation;
    return true;
  }

  Generation seen() {
    return seen;
  }

  boolean welcomed() {
    return welcomed;
  }

  /** Terms of the newest master obeyed; null before the first. */
  ToAgent.Welcome terms() {
    return welcome;
  }

  long nextSequence() {
    return ++sequence;
  }
}
