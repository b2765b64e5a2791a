package dev.muster.worker.host;

import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Admissions;
import dev.muster.protocol.tls.Authority.Role;
import dev.muster.protocol.tls.Identity;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Optional;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * What an agent and its workers show of themselves to other hosts, kept young. Any thread.
 *
 * @see Identity#ages
 */
public final class Credentials implements Supplier<Identity>, AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(Credentials.class);

  /** Gets a newer identity; may block for seconds. */
  @FunctionalInterface
  public interface Renewal {
    /** With what this host has shown so far. */
    Identity ask(Identity former) throws IOException;
  }

  private final Renewal renewal;
  private final ScheduledExecutorService clock =
      Executors.newSingleThreadScheduledExecutor(
          Thread.ofPlatform().daemon().name("credentials").factory());
  private volatile Identity identity;
  private Path file;

  /** Begins with what it has. */
  public Credentials(Identity first, Renewal renewal) {
    this.identity = first;
    this.renewal = renewal;
  }

  /** On the host of the run folder of a master that listens to other hosts; else empty. */
  static Optional<Credentials> ofFolder(RunFolder folder) throws IOException {
    return Admissions.find(folder)
        .map(own -> new Credentials(own.identity(Role.AGENT), _ -> own.identity(Role.AGENT)));
  }

  /** Writes it for the workers, now and whenever there is a newer one. */
  void keep(Path to) throws IOException {
    file = to;
    identity.write(file);
    clock.scheduleWithFixedDelay(this::renew, 1, 1, TimeUnit.HOURS);
  }

  private void renew() {
    if (!identity.ages(Instant.now())) {
      return;
    }
    try {
      identity = renewal.ask(identity);
      identity.write(file);
      LOG.info("certificate renewed: until={}", until());
    } catch (IOException | RuntimeException e) {
      LOG.warn("no new certificate yet, trying again: until={} cause={}", until(), e.toString());
    }
  }

  private Instant until() {
    return identity.chain().getFirst().getNotAfter().toInstant();
  }

  @Override
  public Identity get() {
    return identity;
  }

  @Override
  public void close() {
    clock.shutdownNow();
  }
}
