package dev.muster.worker.link;

import dev.muster.protocol.PeerId;
import dev.muster.protocol.message.Message;
import dev.muster.protocol.message.Standby;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.wire.Handshake;
import dev.muster.protocol.wire.Secret;
import dev.muster.worker.actor.TimerThread;
import dev.muster.worker.actor.Transport;
import java.net.InetSocketAddress;
import java.time.Duration;
import org.apache.pekko.actor.typed.ActorSystem;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * The agent's end of its link: connects, proves itself, and connects again whenever the link is
 * lost, until closed. It is the agent's {@link Transport}; messages sent while there is no link are
 * lost.
 */
public final class LinkClient implements Transport {
  private static final Logger LOG = LoggerFactory.getLogger(LinkClient.class);

  /** No back-off while there is no address: the master is starting, and asking costs it nothing. */
  private static final Duration ADDRESS_POLL = Duration.ofMillis(10);

  private static final Duration ADDRESS_WATCH = Duration.ofMillis(200);

  /** While the master answers, since such a one is seldom replaced. */
  private static final Duration CALM_ADDRESS_WATCH = Duration.ofSeconds(1);

  /**
   * So many times it is asked about the host of a silent master. That counts no time: of one in
   * which this process stood still, messages may be left.
   */
  public static final int PATIENCE = 4;

  /** Replaces {@link #PATIENCE} in the handshake, for which either end may load much code. */
  public static final int HANDSHAKE_PATIENCE = 12;

  private static final TimerThread SILENCE_CHECKS = new TimerThread("link-silence");
  private static final TimerThread ADDRESS_CHECKS = new TimerThread("link-address"); // NFS may hang

  private final ActorSystem<?> system;
  private final LinkIdentity identity;
  private final LinkLimits limits;
  private final MasterAddress address;
  private final Backoff backoff;
  private final AgentLinkHandler handler;
  private final Object lock = new Object();
  private final StandbyLinks<Connection> standby;
  private Connection current; // null between two attempts
  private long attempt; // tells the timers of a link from those of its earlier use
  private boolean registered; // on this link: the master takes nothing before
  private boolean everProved;
  private long round; // the newest that the handler was told of
  private int failures;
  private String lastFailure = "";
  private boolean stopped;

  private LinkClient(
      ActorSystem<?> system,
      LinkIdentity identity,
      LinkLimits limits,
      MasterAddress address,
      Backoff backoff,
      AgentLinkHandler handler) {
    this.system = system;
    this.identity = identity;
    this.limits = limits;
    this.address = address;
    this.backoff = backoff;
    this.handler = handler;
    this.standby = new StandbyLinks<>(backoff);
  }

  /**
   * Starts connecting, in the background and for ever, unless it is refused before the first link
   * was up.
   *
   * @param address asked before every attempt, because a restarted master may listen elsewhere;
   *     empty: not known yet
   */
  public static LinkClient start(
      ActorSystem<?> system,
      LinkIdentity identity,
      LinkLimits limits,
      MasterAddress address,
      Backoff backoff,
      AgentLinkHandler handler) {
    var client = new LinkClient(system, identity, limits, address, backoff, handler);
    system.getWhenTerminated().thenRun(() -> client.close("the agent has ended"));
    client.connect();
    return client;
  }

  @Override
  public void send(PeerId to, Message message) {
    synchronized (lock) {
      registered |= message instanceof ToMaster.Register;
      if (current != null && registered && to.equals(PeerId.MASTER)) {
        current.answered &=
            !(message instanceof ToMaster.Beat || message instanceof ToMaster.Register);
        current.link.send(message);
      }
    }
  }

  /** Ends the link and all attempts. */
  public void close(String reason) {
    synchronized (lock) {
      stopped = true;
      standby.all().forEach(each -> each.link.close(reason));
      if (current != null) {
        current.link.close(reason);
      }
    }
  }

  private void connect() {
    var target = address.get(); // outside the lock: a name server may take seconds
    synchronized (lock) {
      if (stopped) {
        return;
      }
      if (address.round() > round) {
        round = address.round();
        handler.round(round);
        standby.all().forEach(each -> each.link.close("the run has other masters"));
      }
      if (target.isEmpty()) {
        system.scheduler().scheduleOnce(ADDRESS_POLL, this::connect, system.executionContext());
      } else if (target.get().isUnresolved()) {
        retry("unknown host: host=" + target.get().getHostString());
      } else {
        use(target.get());
      }
    }
  }

  private void use(InetSocketAddress target) {
    var kept = standby.to(target);
    boolean ready = standby.remove(kept);
    if (kept != null && !ready) {
      kept.link.close("not ready in time");
    }
    current = ready ? kept : new Connection(target);
    if (!limits.doubt().isZero()) {
      current.doubtLater(attempt, limits.doubt());
    }
    if (address.round() > 0) {
      watchAddress(attempt);
    }
    if (ready) {
      current.heard();
      current.proved(current.link);
    } else {
      current.open();
    }
  }

  private void addStandbyLater() {
    system
        .scheduler()
        .scheduleOnce(
            standby.pause(),
            () -> Thread.ofVirtual().name("standby").start(this::addStandby),
            system.executionContext());
  }

  private void addStandby() {
    var all = address.all(); // outside the lock: a name server may take seconds
    synchronized (lock) {
      if (stopped) {
        return;
      }
      if (current != null && current.leads) {
        standby
            .missing(all, current.target)
            .map(Connection::new)
            .ifPresent(added -> {
              standby.add(added.target, added);
              added.open();
            });
      }
      addStandbyLater();
    }
  }

  /** Leaves a master as soon as another one has its place, even if it still answers. */
  private void watchAddress(long of) {
    Runnable look =
        () -> {
          boolean outdated = address.isOutdated();
          synchronized (lock) {
            if (attempt == of && outdated) {
              failures = 0;
              current.link.close("another master has taken this one's place");
            } else if (attempt == of) {
              watchAddress(of);
            }
          }
        };
    boolean calm = current.leads && System.nanoTime() - current.heardNs < limits.doubt().toNanos();
    ADDRESS_CHECKS.schedule(system, calm ? CALM_ADDRESS_WATCH : ADDRESS_WATCH, look);
  }

  /** Called with the lock held. */
  private void retry(String reason) {
    if (!reason.equals(lastFailure)) {
      LOG.info(
          "cannot reach the master: reason={} failures={}; trying again", reason, failures + 1);
      lastFailure = reason;
    }
    var pause = backoff.after(failures++);
    system.scheduler().scheduleOnce(pause, this::connect, system.executionContext());
  }

  private final class Connection implements Link.Owner {
    private final InetSocketAddress target;
    private final OutgoingConnection socket;
    private final Link link;
    private boolean mayStandBy; // its master has offered that since the registration
    private volatile String successor = ""; // named on a standby link since this one was heard
    private boolean leads; // it has given orders
    private boolean answered; // the last heartbeat, so it has no reason to speak
    private volatile long heardNs = System.nanoTime();
    private volatile int questions; // about its host, since the master was heard

    private Connection(InetSocketAddress target) {
      this.target = target;
      var handshake =
          new Handshake.Client(identity.run(), identity.secret().bytes(), Secret.nonce());
      this.socket = new OutgoingConnection(target, identity.tls(), limits, limits.silence());
      this.link = new Link(system, handshake, limits, this, socket);
    }

    private void open() {
      socket.open(system, link, this::heard);
    }

    @Override
    public void proved(Link proved) {
      synchronized (lock) {
        if (this != current) {
          link.send(standby.request());
          return;
        }
        LOG.info("connected to the master: address={}", target);
        everProved = true;
        address.reached();
        failures = 0;
        lastFailure = "";
        registered = false;
        handler.up(target.getAddress());
      }
    }

    /** Whatever it is: the first handshake of a JVM takes seconds on a busy host. */
    private void heard() {
      heardNs = System.nanoTime();
      questions = 0;
      successor = "";
    }

    private void doubtLater(long of, Duration pause) {
      SILENCE_CHECKS.schedule(system, pause, () -> doubt(of));
    }

    /** Silence alone does not tell a host that is gone from one that is busy. */
    private void doubt(long of) {
      synchronized (lock) {
        if (attempt != of || stopped) {
          return;
        }
        var left = limits.doubt().minusNanos(System.nanoTime() - heardNs);
        if (left.isPositive()) {
          doubtLater(of, left);
        } else if (answered) {
          heardNs = System.nanoTime();
          doubtLater(of, limits.doubt());
        } else if (link.proved() && standby.ready() > 0) {
          doubtLater(of, limits.doubt());
          followSuccessor();
        } else {
          Thread.ofVirtual().name("knocks").start(() -> ask(of));
        }
      }
    }

    private void ask(long of) {
      long askedNs = System.nanoTime();
      boolean there = HostCheck.answers(target);
      synchronized (lock) {
        boolean silent = attempt == of && heardNs - askedNs < 0;
        if (silent && !there) {
          link.close("the master's host does not answer");
        } else if (silent && ++questions >= standby.patience(link.proved())) {
          link.close("the master's host is reachable, but the master does not respond");
        } else {
          doubtLater(of, limits.doubt());
        }
      }
    }

    @Override
    public void received(Link from, Message message) {
      synchronized (lock) {
        if (message instanceof Standby.Leader(var leader)) {
          standby.confirmed(this);
          if (current != null && current != this) {
            current.successor = leader;
            current.followSuccessor();
          }
        } else if (this != current) {
          LOG.debug("ignored on a standby link: message={}", message);
        } else if (message instanceof Standby.Wanted request) {
          mayStandBy = true;
          if (standby.requested(request)) {
            addStandbyLater();
          }
        } else if (message instanceof ToAgent.Elsewhere(var leader)) {
          if (address.asked(leader)) { // it has begun to lead, and knows nothing of this agent
            handler.down("the master became the leader: address=" + leader);
            handler.up(target.getAddress());
          } else if (address.named(leader)) {
            leaveFor(leader);
          }
        } else if (message instanceof ToAgent order) {
          leads = true;
          answered |= order instanceof ToAgent.Lease;
          handler.received(order);
        } else {
          from.close("not a command from the master: actual=" + message.getClass().getSimpleName());
        }
      }
    }

    /** A master that still answers knows better who leads than another one does. */
    private void followSuccessor() {
      var leader = successor;
      boolean silent = System.nanoTime() - heardNs >= limits.doubt().toNanos();
      if (silent && !leader.isEmpty() && !address.asked(leader) && address.named(leader)) {
        leaveFor(leader);
      }
    }

    private void leaveFor(String leader) {
      var reason = "another master is the leader: address=" + leader;
      leads = false;
      if (mayStandBy) {
        mayStandBy = false;
        standby.add(target, this);
        left(reason);
        link.send(standby.request());
      } else {
        link.close(reason);
      }
    }

    @Override
    public void closed(Link ended, String reason) {
      synchronized (lock) {
        standby.remove(this);
        if (this == current) {
          left(reason);
        }
      }
    }

    private void left(String reason) {
      current = null;
      attempt++;
      if (link.proved()) {
        LOG.atLevel(stopped ? Level.DEBUG : Level.WARN)
            .log("link to the master lost: address={} reason={}", target, reason);
        handler.down(reason);
        if (leads) {
          address.lost();
        }
      }
      if (link.refused() && !everProved) {
        stopped = true;
        handler.refused(reason);
      } else if (!stopped) {
        retry(reason);
      }
    }
  }
}
