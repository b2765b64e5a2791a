package dev.muster.worker.link;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.RunId;
import dev.muster.protocol.message.Message;
import dev.muster.protocol.message.Standby;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMasters;
import dev.muster.protocol.wire.HandshakeException;
import java.io.ByteArrayOutputStream;
import java.net.InetAddress;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Which link belongs to which node. One lock, held for map operations and the hand-over to the
 * handler, so that the handler sees the messages of a node's former link, the change of links, and
 * the new link's messages in this order.
 */
final class Registry {
  private static final Logger LOG = LoggerFactory.getLogger(Registry.class);

  private static final String AGENT = "agent:";
  private static final Executor SOON =
      CompletableFuture.delayedExecutor(100, TimeUnit.MILLISECONDS);

  /** The handshakes of so many agents take a new leader a fraction of a second. */
  private static final int FEW_NODES = 32;

  /** Well within {@link LinkLimits#silence}. */
  private static final long KEEP_ALIVE_NS = TimeUnit.SECONDS.toNanos(4);

  private final LinkLimits limits;
  private final LinkHandler handler;
  private final BiConsumer<ToMasters.Subject, byte[]> masters;
  private final CommandEncoder commands = new CommandEncoder();
  private final Map<NodeId, Link> current = new HashMap<>();
  private final Map<Link, NodeId> nodes = new HashMap<>();

  /** Connected, but not a node's link yet: in the handshake, or proved and silent. */
  private final Map<Link, InetAddress> unregistered = new LinkedHashMap<>();

  private final Map<NodeId, NameHolder> holders = new HashMap<>(); // of the current links

  /** Second agents of a name, until it is known whether the first one lives. */
  private final Map<Link, Claim> claims = new LinkedHashMap<>();

  private record Claim(ToMaster.Register register, long sinceNs) {}

  private final Set<Link> standby = new HashSet<>();
  private int expectedNodes; // 0: no standby links are offered
  private Standby.Leader leader = new Standby.Leader("");
  private long announcedNs;

  private RunId otherRun; // that a refused master asked for last; null: none did

  /**
   * Creates a registry with no links.
   *
   * @param masters gets what other masters say; null: there are none
   */
  Registry(LinkLimits limits, LinkHandler handler, BiConsumer<ToMasters.Subject, byte[]> masters) {
    this.limits = limits;
    this.handler = handler;
    this.masters = masters;
  }

  /**
   * Accepts a new connection. When too many have not registered, closes the newest one of the
   * address that has the most: a peer that holds connections open locks out only itself.
   */
  synchronized void admit(Link link, InetAddress from) {
    unregistered.put(link, from);
    if (unregistered.size() > limits.unregistered()) {
      crowd().close("too many connections before their Register: limit=" + limits.unregistered());
    }
  }

  private Link crowd() {
    var counts = new HashMap<InetAddress, Integer>();
    unregistered.values().forEach(address -> counts.merge(address, 1, Integer::sum));
    var most = Collections.max(counts.entrySet(), Map.Entry.comparingByValue()).getKey();
    return unregistered.entrySet().stream()
        .filter(entry -> entry.getValue().equals(most))
        .reduce((older, newer) -> newer)
        .orElseThrow()
        .getKey();
  }

  /** Null: the peer is no agent. */
  static NodeId node(PeerId peer) {
    return peer.name().startsWith(AGENT) ? new NodeId(peer.name().substring(AGENT.length())) : null;
  }

  /** Lost when the node has no link. */
  synchronized void send(PeerId to, Message message) {
    Link link = current.get(node(to));
    if (link == null) {
      LOG.debug("no link, message lost: to={} message={}", to, message);
    } else {
      if (message instanceof ToAgent.Shutdown) {
        holders.get(node(to)).leaves();
      }
      link.send(message, commands);
    }
  }

  synchronized void disconnect(NodeId node, String reason) {
    var link = current.get(node);
    if (link != null) {
      link.close(reason);
    }
  }

  synchronized void closeAll(String reason) {
    new ArrayList<>(unregistered.keySet()).forEach(link -> link.close(reason));
    new ArrayList<>(nodes.keySet()).forEach(link -> link.close(reason));
    new ArrayList<>(standby).forEach(link -> link.close(reason));
  }

  synchronized void offerStandbyLinks(int expected) {
    expectedNodes = Math.max(1, expected);
  }

  synchronized void announce(String name) {
    if (!name.equals(leader.name()) || System.nanoTime() - announcedNs > KEEP_ALIVE_NS) {
      leader = new Standby.Leader(name);
      announcedNs = System.nanoTime();
      new ArrayList<>(standby).forEach(link -> link.send(leader));
    }
  }

  private synchronized void standBy(Link link) {
    var node = nodes.remove(link);
    claims.remove(link);
    if (unregistered.remove(link) != null || node != null) { // Otherwise it may have been closed.
      standby.add(link);
      unbind(link, node, "it has gone to another master");
      link.send(leader);
    }
  }

  private void unbind(Link link, NodeId node, String reason) {
    if (current.remove(node, link)) {
      holders.remove(node);
      handler.disconnected(node, reason);
    }
  }

  /**
   * Returns the owner of a link that has just been accepted.
   *
   * @param peer address, for the log only
   */
  Link.Owner owner(String peer) {
    return new Link.Owner() {
      private final ByteArrayOutputStream begun = new ByteArrayOutputStream(); // by a master

      @Override
      public void proved(Link link) {
        if (masters != null && link.ofMaster()) { // An agent's link counts from its Register on.
          ofMaster(link);
        }
      }

      @Override
      public void received(Link link, Message message) {
        if (masters != null && link.ofMaster() && message instanceof ToMasters.Part part) {
          said(link, part, begun);
        } else if (masters != null && message instanceof Standby.Wanted) {
          standBy(link);
        } else {
          Registry.this.received(link, message);
        }
      }

      @Override
      public void closed(Link link, String reason) {
        Registry.this.closed(link, peer, reason);
      }
    };
  }

  /** Outside the lock: a master says much, and no node has to do with it. */
  private void said(Link link, ToMasters.Part part, ByteArrayOutputStream begun) {
    if (part.subject() == ToMasters.Subject.LIFE) {
      link.send(part);
      return;
    }
    begun.writeBytes(part.bytes());
    if (part.last()) {
      masters.accept(part.subject(), begun.toByteArray());
      begun.reset();
    }
  }

  /** A connection of another master never registers, and does not count against the limit. */
  synchronized void ofMaster(Link link) {
    unregistered.remove(link);
  }

  synchronized Optional<RunId> otherRun() {
    return Optional.ofNullable(otherRun);
  }

  private synchronized void received(Link link, Message message) {
    var node = nodes.get(link);
    if (claims.containsKey(link)) {
      return; // an agent says nothing that counts before its welcome
    }
    if (message instanceof ToMaster.Register register
        && (node == null || node.equals(register.node()))) {
      claims.put(link, new Claim(register, System.nanoTime()));
      judge(link);
    } else if (node == null
        || !(message instanceof ToMaster said)
        || said instanceof ToMaster.Register) {
      link.close(
          "message out of order: node=" + node + " actual=" + message.getClass().getSimpleName());
    } else if (current.get(node) == link) {
      holders.get(node).heard(System.nanoTime());
      if (said instanceof ToMaster.Leaving) {
        holders.get(node).leaves();
      }
      handler.received(node, said);
    }
  }

  private synchronized void judge(Link link) {
    var claim = claims.get(link);
    if (claim == null) {
      return;
    }
    var node = claim.register.node();
    var holder = holders.get(node);
    var verdict =
        holder == null || holder.is(claim.register) || current.get(node) == link
            ? NameHolder.Verdict.ADMIT
            : holder.judge(claim.register, claim.sinceNs, System.nanoTime());
    switch (verdict) {
      case ADMIT -> {
        claims.remove(link);
        holders.put(node, NameHolder.after(holder, claim.register, System.nanoTime()));
        bind(link, node);
        int fleet = Math.max(expectedNodes, current.size());
        if (expectedNodes > 0 && fleet > FEW_NODES) {
          link.send(new Standby.Wanted(fleet));
        }
        handler.received(node, claim.register);
      }
      case REJECT -> {
        link.send(new ToAgent.Rejected(holder.rejection()));
        link.close(holder.rejection());
      }
      default -> SOON.execute(() -> judge(link));
    }
  }

  private void bind(Link link, NodeId node) {
    unregistered.remove(link);
    standby.remove(link);
    nodes.put(link, node);
    var former = current.put(node, link);
    if (former != null && former != link) {
      former.close("replaced by a newer link of the node: node=" + node);
    }
  }

  private synchronized void closed(Link link, String peer, String reason) {
    unregistered.remove(link);
    claims.remove(link);
    var node = nodes.remove(link);
    if (standby.remove(link)) {
      LOG.debug("standby link closed: peer={} reason={}", peer, reason);
    } else if (link.served()) {
      LOG.info("certificate given: peer={}", peer);
    } else if (link.knocked()) {
      LOG.debug("received a liveness probe: peer={}", peer);
    } else if (link.isRelayed()) {
      LOG.debug("a connection of the masters' cluster has ended: peer={}", peer);
    } else if (node == null && link.ofMaster()) {
      if (link.failure() instanceof HandshakeException refusal) {
        otherRun = refusal.otherRun().orElse(otherRun);
      }
      LOG.info("link of a master closed: peer={} reason={}", peer, reason);
    } else if (node == null) {
      LOG.warn("link refused: peer={} reason={}", peer, reason);
    } else {
      LOG.info("link closed: node={} peer={} reason={}", node, peer, reason);
      unbind(link, node, reason);
    }
  }
}
