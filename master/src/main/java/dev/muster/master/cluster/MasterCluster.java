package dev.muster.master.cluster;

import dev.muster.master.jmx.MasterRow;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.run.RunJson;
import dev.muster.protocol.run.RunState;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLContext;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps one master in the cluster of all masters. It works on a thread of its own, for which
 * nothing waits, and a failure here is only logged. Thread-safe.
 */
public final class MasterCluster {
  private static final Logger LOG = LoggerFactory.getLogger(MasterCluster.class);
  private static final Duration TICK = Duration.ofMillis(500);
  private static final Duration RETRY = Duration.ofSeconds(30);

  /** The master around the cluster. Called on the cluster's thread. */
  public interface Host {
    /** Returns the master that leads Raft; empty if none is known. */
    String leader();

    /** Returns the run's state as the leader last reported it. */
    RunState state();

    /** Sends this to {@link #received} of all other masters; it may be lost. */
    void announce(byte[] announcement);

    /** Records an event of the run. */
    void observe(Observation event);

    /** Says that {@link #rows} has changed. */
    void changed();
  }

  private final String own;
  private final SSLContext tls;
  private final Host host;
  private final Announcements announcements = new Announcements(); // guarded by itself
  private final MembershipRules rules = new MembershipRules();
  private final Reachability reachability;
  private final ScheduledExecutorService thread =
      Executors.newSingleThreadScheduledExecutor(
          Thread.ofPlatform().daemon().name("cluster").factory());
  private final MemberStart memberStart = new MemberStart();
  private final CountDownLatch due = new CountDownLatch(1);
  private volatile ClusterMember member; // null while there is none
  private volatile List<MasterRow> rows = List.of();
  private Thread lives;

  /**
   * Does nothing until {@link #start}.
   *
   * @param own this master's name, one of all
   * @param tls with a master's certificate of the run
   */
  public MasterCluster(String own, List<String> all, SSLContext tls, Host host) {
    this.own = own;
    this.tls = tls;
    this.host = host;
    this.reachability = new Reachability(all);
  }

  /**
   * Joins in the background, when {@link MemberStart} says so.
   *
   * @param name the cluster's name: letters, digits and hyphens, the same for all masters
   * @param address the HOST:PORT at which other masters reach this one
   */
  public synchronized void start(String name, String address) {
    lives = Thread.ofPlatform().daemon().name("cluster-member").start(() -> live(name, address));
    thread.scheduleWithFixedDelay(this::tick, 0, TICK.toMillis(), TimeUnit.MILLISECONDS);
  }

  /** Starts one member after the other. A start takes seconds, in which ticks must continue. */
  private void live(String name, String address) {
    try {
      due.await();
      while (!thread.isShutdown()) {
        try {
          member = ClusterMember.start(name, own, address, ClusterMember.freeLoopbackPort(), tls);
          member.awaitEnd();
          member = null;
        } catch (InterruptedException closed) {
          throw closed;
        } catch (Exception | LinkageError failed) {
          if (thread.isShutdown()) {
            return;
          }
          LOG.warn(
              "cannot join the masters' cluster: cause={}; the run continues, but does not show"
                  + " which masters are reachable",
              failed.toString());
          Thread.sleep(RETRY);
        }
      }
    } catch (InterruptedException closed) {
      Optional.ofNullable(member).ifPresent(ClusterMember::end);
    }
  }

  private void tick() {
    try {
      look(System.nanoTime(), host.leader());
    } catch (IOException | RuntimeException failed) {
      if (!thread.isShutdown()) {
        LOG.warn("cannot follow the masters' cluster: cause={}", failed.toString());
      }
    }
  }

  private void look(long nowNs, String leader) throws IOException {
    if (memberStart.isDue(nowNs, !leader.isEmpty(), host.state())) {
      due.countDown();
    }
    var current = member;
    if (current != null && current.hasEnded()) {
      current.end();
      current = null;
    }
    List<MemberState> members = current == null ? List.of() : current.members();
    var announcement =
        current == null
            ? new Announcement(own, "", 0, List.of())
            : new Announcement(
                own,
                current.address(),
                current.uid(),
                members.stream().map(MemberState::uid).toList());
    Map<String, Announcement> others;
    boolean sends;
    synchronized (announcements) {
      others = announcements.recent(nowNs);
      sends = announcements.sends(nowNs, announcement);
    }
    if (sends) {
      host.announce(RunJson.bytes(announcement));
    }
    if (current != null) {
      var acting = current;
      rules.decide(nowNs, leader, announcement, members, others).ifPresent(s -> take(s, acting));
    }
    var all = new HashMap<>(others);
    all.put(own, announcement);
    show(reachability.rows(leader, members, all));
    reachability.changes(nowNs, leader.equals(own), rows).forEach(host::observe);
  }

  private static void take(MembershipRules.Step step, ClusterMember member) {
    switch (step) {
      case MembershipRules.Join(var address) -> member.join(address);
      case MembershipRules.StartOver(var reason) -> {
        LOG.info("this master joins the cluster again: {}", reason);
        member.end();
      }
      case MembershipRules.Down(var lost) -> {
        LOG.info("removing an unreachable member from the cluster: master={}", lost.master());
        member.down(lost.address());
      }
    }
  }

  private void show(List<MasterRow> now) {
    if (!now.equals(rows)) {
      rows = now;
      LOG.info(
          "the masters' cluster: {}",
          now.stream().map(row -> row.master() + "=" + row.state()).toList());
      host.changed();
    }
  }

  /** Takes what {@link Host#announce} of another master was given. */
  public void received(byte[] announcement) {
    try {
      var decoded = RunJson.value(announcement, Announcement.class);
      synchronized (announcements) {
        announcements.received(System.nanoTime(), decoded);
      }
    } catch (IOException unreadable) {
      LOG.warn("ignored an announcement of another master: cause={}", unreadable.toString());
    }
  }

  /** Returns where Artery listens, on loopback; empty while it does not. */
  public Optional<InetSocketAddress> artery() {
    return Optional.ofNullable(member).map(ClusterMember::listening);
  }

  /** Returns how each master stands; nothing until this one has joined. */
  public List<MasterRow> rows() {
    return rows;
  }

  /** Returns whether the cluster finds that this master cannot reach a majority. */
  public boolean isCutOff() {
    return Reachability.isCutOff(rows);
  }

  /** Ends the member in the background, because leaving in order would delay the master's exit. */
  public synchronized void close() {
    thread.shutdownNow();
    if (lives != null) {
      lives.interrupt();
    }
  }
}
