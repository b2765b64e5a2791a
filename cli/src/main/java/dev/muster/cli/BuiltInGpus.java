package dev.muster.cli;

import dev.muster.collectives.nccl.NcclLibrary;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.Settings;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Decides whether a built-in model reduces its gradients through NCCL.
 *
 * @param gpus that this host's ranks can use
 * @param missing says which native library is not found
 */
record BuiltInGpus(int gpus, Supplier<Optional<String>> missing) {
  private static final String MODE = "muster.worker.gpus";
  private static final String WORKERS = "muster.job.workers";

  /** These settings choose collectives that run only on the CPU. */
  private static final List<String> ON_CPU = List.of("mesh", "zero", "compress", "device-memory");

  static BuiltInGpus here() {
    return new BuiltInGpus(Devices.nvidiaGpus(), NcclLibrary::missingFile);
  }

  /** Adds to the settings what the user has not named. */
  void choose(Settings said, Predicate<String> isNamed, Map<String, String> settings) {
    if (isNamed.test(MODE) || obstacle(said).isPresent()) {
      return;
    }
    boolean isSizeFree =
        Stream.of(WORKERS, "muster.job.min-workers", "muster.job.faults").noneMatch(isNamed)
            && said.ranksPerAgent() == 0
            && said.agents() <= 1;
    if (isSizeFree && gpus < ranks(said)) {
      settings.put(WORKERS, Integer.toString(gpus));
    }
    if (isSizeFree || gpus >= ranks(said)) {
      settings.put(MODE, "auto");
    }
  }

  private static int ranks(Settings job) {
    return job.ranksPerAgent() > 0 ? job.ranksPerAgent() : job.job().workers();
  }

  private Optional<String> obstacle(Settings job) {
    var settings = job.job().worker().settings();
    if (gpus < 2) {
      return Optional.of("NCCL needs a GPU for each of at least two ranks");
    }
    return ON_CPU.stream()
        .filter(key -> !settings.getOrDefault(key, "0").equals("0"))
        .findFirst()
        .map(key -> "the setting " + key + " needs the collectives of the CPU")
        .or(missing);
  }

  /** Returns a line for the user, unless this host has no GPU or the job has its own trainer. */
  static Optional<String> noteOn(JobFile job) {
    return job.shipped() ? here().noteOn(job.settings()) : Optional.empty();
  }

  Optional<String> noteOn(Settings job) {
    if (gpus == 0) {
      return Optional.empty();
    }
    var reason = obstacle(job);
    if (reason.isEmpty() && gpus < ranks(job)) {
      reason = Optional.of("there are %d for %d ranks".formatted(gpus, ranks(job)));
    }
    if (reason.isEmpty() && job.job().worker().gpus() == JobSpec.Gpus.OFF) {
      return Optional.empty();
    }
    return reason
        .map(why -> "the GPUs are not used: " + why)
        .or(() ->
            Optional.of("the model computes on the CPU, and NCCL sums its gradients on the GPUs"));
  }
}
