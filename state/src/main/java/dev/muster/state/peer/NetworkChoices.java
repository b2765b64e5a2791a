package dev.muster.state.peer;

import dev.muster.state.bulk.TransferException;
import dev.muster.state.bulk.TransferException.Kind;
import dev.muster.state.peer.Entrances.Entrance;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs each transfer over the fastest network that this node shares with the peer. A peer is known
 * by its first address, which leads to the master and is often that of a slow management network.
 * Thread-safe.
 *
 * <p>The first transfer with a peer starts a survey on another thread, and waits briefly for it.
 * The speeds that the hardware reports decide; where a speed is unknown, a measurement decides.
 */
final class NetworkChoices {
  private static final Logger LOG = LoggerFactory.getLogger(NetworkChoices.class);
  private static final Duration RETRY = Duration.ofMinutes(10);

  /**
   * Another network must win by this factor, because short measurements on a training host are
   * noisy.
   */
  private static final double FASTER_FACTOR_MIN = 1.5;

  private static final int MEASUREMENTS = 2; // the first may run code that is not compiled yet

  /**
   * Where a peer's transfers go.
   *
   * @param reason for the user; empty on a host with one network
   * @param isFinal false: after a failure, so that the survey is repeated
   */
  private record Choice(InetSocketAddress address, String reason, boolean isFinal, long atNs) {
    Choice(InetSocketAddress address, String reason, boolean isFinal) {
      this(address, reason, isFinal, System.nanoTime());
    }

    boolean isOutdated() {
      return !isFinal && System.nanoTime() - atNs > RETRY.toNanos();
    }
  }

  private final Routes routes;
  private final Entrances own;
  private final Duration surveyWait;
  private final Map<InetSocketAddress, Choice> choices = new ConcurrentHashMap<>();
  private final Map<InetSocketAddress, Thread> surveys = new ConcurrentHashMap<>();
  private final Map<InetSocketAddress, InetSocketAddress> firstAddresses =
      new ConcurrentHashMap<>();

  /** False since a survey was slow, as all surveys are behind a firewall that drops packets. */
  private volatile boolean isWorthWaiting = true;

  NetworkChoices(Routes routes, Entrances own, Duration surveyWait) {
    this.routes = routes;
    this.own = own;
    this.surveyWait = surveyWait;
  }

  /** Returns a listener for {@link Routes} that adds the network to each report. */
  CarrierListener telling(CarrierListener listener) {
    return (address, carrier, reason) -> {
      var peer = firstAddresses.getOrDefault(address, address);
      var choice = choices.get(peer);
      boolean isSaid =
          choice != null && choice.address().equals(address) && !choice.reason().isEmpty();
      listener.chosen(peer, carrier, isSaid ? reason + "; " + choice.reason() : reason);
    };
  }

  /** Runs a transfer on the caller's thread, and again at the first address if a network fails. */
  <T> T run(InetSocketAddress peer, Calls.Transfer<T> transfer) throws TransferException {
    awaitSurvey(peer);
    var address = addressOf(peer);
    try {
      return routes.run(address, transfer);
    } catch (TransferException e) {
      if (address.equals(peer) || e.kind() != Kind.LOST && e.kind() != Kind.SILENT) {
        throw e;
      }
      choices.put(
          peer, new Choice(peer, "the faster network has failed: " + e.getMessage(), false));
      routes.forget(peer);
      routes.forget(address);
      return routes.run(peer, transfer);
    }
  }

  /** Returns the address that the peer's transfers take at present. */
  InetSocketAddress addressOf(InetSocketAddress peer) {
    var choice = choices.get(peer);
    return choice == null ? peer : choice.address();
  }

  private void awaitSurvey(InetSocketAddress peer) {
    var choice = choices.get(peer);
    if (choice != null && !choice.isOutdated()) {
      return;
    }
    var survey =
        surveys.computeIfAbsent(
            peer,
            _ -> Thread.ofPlatform().daemon().name("network-survey").start(() -> choose(peer)));
    try {
      if (isWorthWaiting && !survey.join(surveyWait)) {
        isWorthWaiting = false;
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private void choose(InetSocketAddress peer) {
    final long beganNs = System.nanoTime();
    try {
      var choice = survey(peer);
      firstAddresses.put(choice.address(), peer);
      choices.put(peer, choice);
      boolean isInTime = System.nanoTime() - beganNs < surveyWait.toNanos();
      if (!isInTime && !choice.reason().isEmpty()) {
        routes.forget(peer); // the report of its first transfer has named no network
      }
      isWorthWaiting = isInTime;
    } catch (TransferException e) {
      LOG.info("the networks of a peer are unknown: peer={} reason={}", peer, e.getMessage());
      choices.put(peer, new Choice(peer, "", false));
    } finally {
      surveys.remove(peer);
    }
  }

  private Choice survey(InetSocketAddress peer) throws TransferException {
    var others = own.otherInterfaces();
    var first = own.firstInterface().orElse(null);
    if (first == null || others.isEmpty() || first.ip().equals(peer.getAddress())) {
      return new Choice(peer, "", true);
    }
    var answer = routes.overTcp(peer, connection -> Entrances.ask(connection, others));
    long megabits = Math.min(first.megabits(), answer.megabits());
    var best =
        new Entrance(first.name(), peer.getAddress().getHostAddress(), peer.getPort(), megabits);
    var reason = "network %s, since no shared one is faster".formatted(first.name());
    boolean hasFailed = false;
    for (var other : answer.entrances()) {
      try {
        var speeds = compare(other, best, answer.node());
        if (speeds.isOtherFaster()) {
          reason =
              "network %s, which %s on %s".formatted(other.name(), speeds.words(), best.name());
          best = other;
        }
      } catch (TransferException e) {
        LOG.info("a network does not lead to a peer: {} reason={}", other, e.getMessage());
        hasFailed = true;
      }
    }
    return new Choice(best.socket(), reason, !hasFailed);
  }

  private record Speeds(boolean isOtherFaster, String words) {}

  private Speeds compare(Entrance other, Entrance best, String node) throws TransferException {
    boolean isReported = other.megabits() > 0 && best.megabits() > 0;
    if (isReported && other.megabits() <= best.megabits()) {
      return new Speeds(false, "");
    }
    var reached =
        routes.overTcp(other.socket(), connection -> Entrances.ask(connection, List.of()));
    if (!reached.node().equals(node)) {
      throw TransferException.refused(
          "node %s answers instead of %s".formatted(reached.node(), node));
    }
    if (isReported) {
      return new Speeds(
          true, "has %d Mbit/s, against %d".formatted(other.megabits(), best.megabits()));
    }
    long otherNs = Long.MAX_VALUE;
    long bestNs = Long.MAX_VALUE;
    for (int i = 0; i < MEASUREMENTS; i++) {
      bestNs = Math.min(bestNs, routes.overTcp(best.socket(), HealthCheckPayload::fetchNs));
      otherNs = Math.min(otherNs, routes.overTcp(other.socket(), HealthCheckPayload::fetchNs));
    }
    return new Speeds(
        bestNs > FASTER_FACTOR_MIN * otherNs,
        "moves %s, against %s"
            .formatted(HealthCheckPayload.rate(otherNs), HealthCheckPayload.rate(bestNs)));
  }
}
