package dev.muster.worker.host;

import java.io.IOException;
import java.time.Duration;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;

/**
 * The GPUs that a check has had to share. Processes take turns on a GPU, so the check's time on a
 * shared GPU means nothing. Processes are counted rather than identified, because NVML may list the
 * host's pids in a container. One thread.
 */
final class OtherGpuUsers implements AutoCloseable {
  private final DriverCalls calls = new DriverCalls(Duration.ofSeconds(5));
  private final Optional<Nvml> nvml = calls.ask(OtherGpuUsers::open).flatMap(opened -> opened);
  private final Set<String> shared = new HashSet<>();

  private static Optional<Nvml> open() {
    try {
      return Optional.of(new Nvml(Nvml.LIBRARY));
    } catch (IOException ofAnotherVendor) {
      return Optional.empty();
    }
  }

  /** Notes the GPUs that have more processes now than the check's own. */
  void look(int own) {
    nvml.flatMap(driver -> calls.ask(() -> driver.withMoreProcesses(own)))
        .ifPresent(shared::addAll);
  }

  boolean wereOn(String uuid) {
    return shared.contains(uuid);
  }

  @Override
  public void close() {
    nvml.ifPresent(driver -> calls.run(driver::close));
  }
}
