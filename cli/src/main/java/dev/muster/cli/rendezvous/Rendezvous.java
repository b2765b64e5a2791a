package dev.muster.cli.rendezvous;

import dev.muster.cli.rendezvous.Announcement.Phase;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;

/**
 * Keeps a node in its named run. One thread polls and decides, and another writes the heartbeat.
 * The supervisor never waits for either, so storage that fails or hangs does not stop training.
 */
public final class Rendezvous {
  private static final long FOLDER_HEARTBEAT_NS = TimeUnit.MILLISECONDS.toNanos(500);

  /** An object store charges for each request. */
  private static final long REMOTE_HEARTBEAT_NS = TimeUnit.SECONDS.toNanos(1);

  private static final long NOTICE_NS = TimeUnit.SECONDS.toNanos(10);
  private static final long PROPOSED_NS = TimeUnit.MILLISECONDS.toNanos(10);
  private static final long FAREWELL_MS = 2_000;

  private final RendezvousStore store;
  private final Applicant own;
  private final NodeProbe probe;
  private final long heartbeatNs;
  private final Participant participant;
  private final Thread pollThread =
      Thread.ofPlatform().daemon().name("rendezvous").unstarted(this::look);
  private final Thread heartbeatThread =
      Thread.ofPlatform().daemon().name("heartbeat").unstarted(this::beat);

  private Consumer<String> say;
  private Runnable onChange = () -> {};
  private volatile NodeStatus status = NodeStatus.ARRIVING;
  private volatile Membership membership;
  private volatile Decision last;
  private volatile RuntimeException broken;

  private String trouble = "";
  private long troubleSinceNs;
  private boolean troubleShown;
  private boolean hasSeenOtherNode;
  private String refusal = "";

  /** Prepares the rendezvous of a node that has claimed its name. */
  public Rendezvous(RendezvousStore store, Applicant own, NodeProbe probe) {
    this.store = store;
    this.own = own;
    this.probe = probe;
    this.heartbeatNs = Storages.remote(store.place()) ? REMOTE_HEARTBEAT_NS : FOLDER_HEARTBEAT_NS;
    this.participant = new Participant(store, own, ProbeBatch::ask, heartbeatNs, System.nanoTime());
  }

  /**
   * Before the start: sets the action that runs when {@link #membership} or {@link #end} has
   * changed.
   */
  public void onChange(Runnable action) {
    onChange = action;
  }

  /** Starts to take part. The consumer gets a line about any wait that lasts. */
  public void start(Consumer<String> notices) {
    say = notices;
    probe.answerWith(() -> status, () -> participant.bulletin(System.nanoTime()));
    pollThread.start();
    heartbeatThread.start();
  }

  /** Returns the files through which the nodes meet. */
  public RendezvousStore store() {
    return store;
  }

  /** Returns this node's name and ports. */
  public NodeAddress own() {
    return own.node();
  }

  /** Returns the node's place in the run; empty until it has joined. */
  public Optional<Membership> membership() {
    return Optional.ofNullable(membership);
  }

  /** Returns the {@link Decision.Report} or {@link Decision.Refuse} that ends this node's part. */
  public Optional<Decision> end() {
    if (broken != null) {
      throw new IllegalStateException("the rendezvous has failed", broken);
    }
    return Optional.ofNullable(last);
  }

  /** Takes the node's status from the supervisor; an important change is acted on at once. */
  public void report(NodeStatus next) {
    var former = status;
    status = next;
    if (former.phase() != next.phase()
        || former.hasLeader() != next.hasLeader()
        || former.ending() != next.ending()
        || former.outcome() != next.outcome()
        || !former.console().equals(next.console())) {
      LockSupport.unpark(pollThread);
      LockSupport.unpark(heartbeatThread);
    }
  }

  /** Tells the other nodes that this one is gone, which vacates its seat. */
  public void leave() throws IOException, InterruptedException {
    report(status.left());
    probe.close();
    heartbeatThread.join(FAREWELL_MS);
  }

  private void look() {
    try {
      while (last == null && status.phase() != Phase.LEFT) {
        LockSupport.parkNanos(step() ? PROPOSED_NS : participant.pauseNs(status));
      }
    } catch (RuntimeException e) {
      broken = e;
    }
    onChange.run();
  }

  /** Returns whether the next poll is due at once. */
  private boolean step() {
    try {
      final var decision = participant.look(System.nanoTime(), status);
      if (!refusal.equals(participant.refusal())) {
        refusal = participant.refusal();
        say.accept(refusal + " place=" + store.place());
      }
      var former = membership;
      membership = participant.membership().orElse(null);
      if (membership != null && (former == null || hasMoved(former, membership))) {
        LockSupport.unpark(heartbeatThread);
      }
      if (!Objects.equals(former, membership)) {
        onChange.run();
      }
      switch (decision) {
        case Decision.Propose(var next) -> {
          return store.propose(next);
        }
        case Decision.Wait(var reason) -> notice("waiting for the run: " + reason);
        case Decision.Follow() -> notice(loneliness());
        case Decision.Report _, Decision.Refuse _ -> last = decision;
      }
    } catch (IOException e) {
      notice(
          membership == null
              ? "waiting for the checkpoint location"
              : "the checkpoint location is unavailable; training continues, but no node can join"
                  + " or replace a master until it is back",
          e);
    }
    return false;
  }

  private static boolean hasMoved(Membership former, Membership next) {
    return former.addresses().round() != next.addresses().round()
        || !former.seat().equals(next.seat());
  }

  private String loneliness() {
    hasSeenOtherNode |= !participant.lonely();
    return hasSeenOtherNode || !own.expected().several()
        ? ""
        : "no other node has come to the checkpoint location, which all nodes must share";
  }

  private void notice(String text) {
    notice(text, null);
  }

  /** Prints a problem once, after it has lasted a while. An empty text means no problem. */
  private void notice(String text, IOException cause) {
    if (!text.equals(trouble)) {
      trouble = text;
      troubleSinceNs = System.nanoTime();
      troubleShown = false;
    }
    if (!text.isEmpty() && !troubleShown && System.nanoTime() - troubleSinceNs >= NOTICE_NS) {
      troubleShown = true;
      say.accept(text + ": place=" + store.place() + (cause == null ? "" : " cause=" + cause));
    }
  }

  private void beat() {
    var announcer = new Announcer(store, own.node());
    while (true) {
      var now = status;
      var place = membership;
      if (place != null) {
        announce(announcer, place, now);
      }
      if (now.phase() == Phase.LEFT) {
        return;
      }
      if (now.phase() == status.phase() && isAnnounced(place)) {
        LockSupport.parkNanos(heartbeatNs);
      }
    }
  }

  /** A wake-up that comes during a write can be used up by the storage's client. */
  private boolean isAnnounced(Membership place) {
    return place == null ? membership == null : !hasMoved(place, membership);
  }

  private void announce(Announcer announcer, Membership place, NodeStatus now) {
    try {
      announcer.beat(place, now, participant.summons());
    } catch (IOException unavailable) {
      // The polling thread reports the error, and the next heartbeat tries again.
    }
  }
}
