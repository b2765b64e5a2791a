package dev.muster.state.bulk;

import dev.muster.state.bulk.TransferException.Kind;
import java.lang.foreign.Arena;
import java.time.Duration;

/**
 * Moves the blocks of a connection from its socket to Aeron. Both ends send a probe first, because
 * a firewall may pass UDP in one direction only, and a tunnel may pass only small datagrams.
 *
 * <pre>
 *   client → server   SWITCH, with the stall limit in ms
 *   server → client   ACCEPT once its media driver runs, or REFUSED
 *   client → server   a transfer of the probe
 *   server → client   a transfer of the probe
 * </pre>
 */
final class CarrierSwitch {
  /** The switch of a transport that has TCP only. */
  static final CarrierSwitch UNAVAILABLE =
      new CarrierSwitch((_, _) -> {
        throw TransferException.refused("this transport has no Aeron");
      });

  /** Fills at least one datagram of any size. */
  private static final int PROBE_BYTES = 64 << 10;

  /** Makes the Aeron carrier of a connection. */
  @FunctionalInterface
  interface Carriers {
    Carrier of(Link link, Duration stall) throws TransferException;
  }

  private final Carriers carriers;

  CarrierSwitch(Carriers carriers) {
    this.carriers = carriers;
  }

  /**
   * Returns the client's new carrier. Every failure ends the connection, so no failure counts as a
   * refusal.
   */
  Carrier request(Link link, Duration stall) throws TransferException {
    try {
      link.send(Frame.of(Frame.Kind.SWITCH, stall.toMillis()));
      var carrier = carriers.of(link, stall); // meanwhile the server starts its driver
      var answer = link.next();
      if (answer.kind() != Frame.Kind.ACCEPT) {
        throw link.unexpected(answer);
      }
      return probed(link, carrier, true);
    } catch (TransferException e) {
      throw e.kind() == Kind.REFUSED
          ? TransferException.ofCarrier(Kind.FAILED, e.getMessage(), e)
          : e;
    }
  }

  /** Returns the server's new carrier. */
  Carrier answer(Link link, Frame request) throws TransferException {
    var carrier = Blocks.decided(link, () -> carriers.of(link, Duration.ofMillis(request.value())));
    link.send(Frame.of(Frame.Kind.ACCEPT, 0));
    return probed(link, carrier, false);
  }

  private static Carrier probed(Link link, Carrier carrier, boolean sendsFirst)
      throws TransferException {
    try (var arena = Arena.ofConfined()) {
      var probe = arena.allocate(PROBE_BYTES);
      for (boolean sends : new boolean[] {sendsFirst, !sendsFirst}) {
        if (sends) {
          new Sending(link, carrier, PROBE_BYTES).run(Offer.of(new byte[0], probe));
        } else {
          var offer = link.next();
          new Receiving(link, carrier, offer).run(link.payload(offer), Destinations.into(probe));
        }
      }
      return carrier;
    } catch (TransferException | RuntimeException e) {
      carrier.close();
      throw e;
    }
  }
}
