package dev.muster.cli.kubernetes;

import dev.muster.cli.UserError;
import dev.muster.protocol.tls.Token;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.Function;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** The flags of {@code muster kubernetes} that {@code muster run} lacks, and their manifests. */
public final class KubernetesFlags {
  /** The time that a pod needs after Muster's deadline for a stop, to end its processes. */
  private static final int EXIT_SECONDS = 10;

  @Option(
      names = "--kind",
      paramLabel = "job|jobset|trainjob",
      description =
          "An Indexed Job, a JobSet, or a Kubeflow TrainJob with its runtime. Default: job.")
  private String kind = "job";

  @Option(
      names = "--pods",
      paramLabel = "N",
      description =
          "Pods to start; those beyond the maximum of --nnodes are spare nodes. Default: that"
              + " maximum.")
  private Integer pods;

  @Option(
      names = {"-n", "--namespace"},
      paramLabel = "NAME",
      description = "Namespace of the objects. Default: kubectl's.")
  private String namespace;

  @Option(
      names = "--label",
      paramLabel = "KEY=VALUE",
      description = "Label for all objects and pods. Repeatable.")
  private Map<String, String> labels = Map.of();

  @Option(
      names = "--secret",
      paramLabel = "NAME",
      description =
          "Existing Secret whose key \"token\" holds the output of muster token. Default: print"
              + " a Secret.")
  private String secret;

  @Option(
      names = "--pod-monitor",
      description = "Serve metrics to the cluster without a password, and print a PodMonitor.")
  private boolean podMonitor;

  @Option(
      names = "--self-test",
      description = "Start muster check --self-test in the pods, instead of a run.")
  private boolean selfTest;

  @Mixin private PodFlags pod = new PodFlags();

  /** Returns how many pods were asked for. */
  public OptionalInt pods() {
    return pods == null ? OptionalInt.empty() : OptionalInt.of(pods);
  }

  /** Returns the GPUs of each pod. */
  public int gpus() {
    return pod.gpus;
  }

  /** Returns why these pods may not work as intended on some clusters. */
  public Optional<String> warning() {
    return pod.memlockWarning();
  }

  /** Returns the time that Muster may take after SIGTERM. */
  public int stopSeconds() {
    return pod.graceSeconds - EXIT_SECONDS;
  }

  /**
   * Returns the manifests of a run as YAML.
   *
   * @param replacedNodes the cap of {@code --replace-nodes}
   * @param runWords the words after {@code muster run} in each pod
   * @param tokens gives the token for an object name; not asked if a Secret was named
   * @throws UserError if the flags describe pods in which the run could not work
   */
  public String manifests(
      String run,
      String checkpoints,
      int count,
      int replacedNodes,
      List<String> runWords,
      Function<String, Token> tokens) {
    pod.check();
    pod.requireShared(checkpoints, run);
    var arguments =
        new ArrayList<>(
            selfTest
                ? List.of("check", "--self-test", "--report=/dev/stdout")
                : List.of("run", "--health-port=" + PodTemplate.PORT));
    if (podMonitor) {
      arguments.add("--public-metrics");
    }
    arguments.addAll(runWords);
    var name = ObjectNames.of(run);
    var uploads = Uploads.read(Path.of("").toAbsolutePath(), pod.uploads);
    var replacements = new Replacements(name, replacedNodes);
    if (replacements.isOn() && kind() != Manifests.Kind.JOB) {
      throw UserError.usage(
          "--replace-nodes needs --kind job: a JobSet would undo the run's changes");
    }
    var template =
        new PodTemplate(
            name, pod, uploads, secret == null ? name + "-token" : secret, replacements, arguments);
    var manifests = new Manifests(template, namespace, labels, count);
    var objects = new ArrayList<>(manifests.workload(kind()));
    if (replacements.isOn()) {
      objects.addAll(0, replacements.objects(manifests));
    }
    if (!uploads.files().isEmpty()) {
      objects.addFirst(manifests.configMap());
    }
    if (secret == null) {
      objects.addFirst(manifests.secret(tokens.apply(name)));
    }
    if (podMonitor) {
      objects.add(manifests.podMonitor());
    }
    return Yaml.documents(objects);
  }

  private Manifests.Kind kind() {
    return Arrays.stream(Manifests.Kind.values())
        .filter(each -> each.name().equalsIgnoreCase(kind))
        .findFirst()
        .orElseThrow(
            () -> UserError.usage("bad --kind: expected=job|jobset|trainjob actual=" + kind));
  }
}
