package dev.muster.cli.kubernetes;

import static dev.muster.cli.kubernetes.Yaml.map;

import dev.muster.protocol.tls.Token;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * The Kubernetes objects of one run.
 *
 * @param namespace null leaves it to kubectl
 * @param labels the user's labels, for all objects and pods
 * @param pods the number of pods to start
 */
record Manifests(PodTemplate pod, String namespace, Map<String, String> labels, int pods) {
  private static final String KUBEFLOW = "trainer.kubeflow.org";

  /** The exit codes of a requeue and of SIGTERM: a new pod joins or resumes the run. */
  private static final List<Integer> REPLACE = List.of(75, 143);

  /**
   * The exit codes that fail the Job: the run has failed, its line is wrong, a retry would not
   * help, its result is in doubt, or a user has stopped it.
   */
  private static final List<Integer> FAIL = List.of(1, 2, 93, 94, 130);

  /** Applies to all other ends of a pod, such as running out of memory. */
  private static final int RETRIES_PER_POD = 6;

  /** The kind of object that runs the pods. */
  enum Kind {
    JOB,
    JOBSET,
    TRAINJOB
  }

  /** Returns the objects that run the pods. */
  List<Map<String, Object>> workload(Kind kind) {
    return switch (kind) {
      case JOB -> List.of(service(), job());
      case JOBSET -> List.of(object("jobset.x-k8s.io/v1alpha2", "JobSet", jobSetSpec(Map.of())));
      case TRAINJOB -> List.of(trainingRuntime(), trainJob());
    };
  }

  /** The Secret is immutable, because pods with different tokens could not talk to each other. */
  Map<String, Object> secret(Token token) {
    var secret = header("v1", "Secret", pod.secret());
    secret.put("immutable", true);
    secret.put("stringData", map(PodTemplate.TOKEN_KEY, token.text()));
    return secret;
  }

  Map<String, Object> configMap() {
    var contents = new LinkedHashMap<String, String>();
    pod.uploads().files().forEach((path, content) -> contents.put(Uploads.key(path), content));
    var configMap = header("v1", "ConfigMap", pod.uploads().name(pod.name()));
    configMap.put("immutable", true);
    configMap.put("binaryData", contents);
    return configMap;
  }

  Map<String, Object> podMonitor() {
    var spec =
        map(
            "selector", map("matchLabels", pod.selector()),
            "podMetricsEndpoints", List.of(map("port", PodTemplate.PORT_NAME, "path", "/metrics")));
    return object("monitoring.coreos.com/v1", "PodMonitor", spec);
  }

  /** Muster's nodes meet by address, but libraries resolve host names, also of starting pods. */
  private Map<String, Object> service() {
    var spec =
        map("clusterIP", "None", "publishNotReadyAddresses", true, "selector", pod.selector());
    return object("v1", "Service", spec);
  }

  private Map<String, Object> job() {
    var annotations = pod.replacements().jobAnnotations(this);
    var metadata = metadata(pod.name());
    if (!annotations.isEmpty()) {
      metadata.put("annotations", annotations);
    }
    return map("apiVersion", "batch/v1", "kind", "Job", "metadata", metadata, "spec", jobSpec());
  }

  /**
   * Kubernetes doubles the delay before a new pod with every failed one, even if the policy ignores
   * the failure. With a limit per index, only the failures of the same index add up. A failure
   * policy allows no other replacement policy than Failed.
   */
  private Map<String, Object> jobSpec() {
    return map(
        "completionMode",
        "Indexed",
        "parallelism",
        pods,
        "completions",
        pods,
        "backoffLimitPerIndex",
        RETRIES_PER_POD,
        "maxFailedIndexes",
        0,
        "podReplacementPolicy",
        "Failed",
        "podFailurePolicy",
        map("rules", failureRules()),
        "template",
        map("metadata", podMetadata(), "spec", pod.spec()));
  }

  private Map<String, Object> podMetadata() {
    var annotations = pod.flags().annotations;
    var podLabels = allLabels();
    podLabels.putAll(pod.replacements().label());
    return map("labels", podLabels, "annotations", annotations.isEmpty() ? null : annotations);
  }

  private static List<Map<String, Object>> failureRules() {
    var disrupted = map("type", "DisruptionTarget", "status", "True");
    return List.of(
        map("action", "Ignore", "onPodConditions", List.of(disrupted)),
        onExit("Ignore", REPLACE),
        onExit("FailJob", FAIL));
  }

  private static Map<String, Object> onExit(String action, List<Integer> codes) {
    var exit = map("containerName", "node", "operator", "In", "values", codes);
    return map("action", action, "onExitCodes", exit);
  }

  /**
   * The JobSet has no failure policy, because a JobSet's restart would end the pods that survived.
   */
  private Map<String, Object> jobSetSpec(Map<String, Object> jobLabels) {
    var job =
        map("metadata", jobLabels.isEmpty() ? null : map("labels", jobLabels), "spec", jobSpec());
    return map(
        "network", map("enableDNSHostnames", true, "publishNotReadyAddresses", true),
        "replicatedJobs", List.of(map("name", "node", "replicas", 1, "template", job)));
  }

  /** The runtime has no torch policy, which would make the first pod the rendezvous host. */
  private Map<String, Object> trainingRuntime() {
    var jobSet = jobSetSpec(map(KUBEFLOW + "/trainjob-ancestor-step", "trainer"));
    var spec = map("mlPolicy", map("numNodes", pods), "template", map("spec", jobSet));
    return object(KUBEFLOW + "/v1alpha1", "TrainingRuntime", spec);
  }

  private Map<String, Object> trainJob() {
    var runtime = map("apiGroup", KUBEFLOW, "kind", "TrainingRuntime", "name", pod.name());
    var spec = map("runtimeRef", runtime, "trainer", map("numNodes", pods));
    return object(KUBEFLOW + "/v1alpha1", "TrainJob", spec);
  }

  private Map<String, Object> object(String version, String kind, Map<String, Object> spec) {
    var object = header(version, kind, pod.name());
    object.put("spec", spec);
    return object;
  }

  Map<String, Object> header(String version, String kind, String name) {
    return map("apiVersion", version, "kind", kind, "metadata", metadata(name));
  }

  private Map<String, Object> metadata(String name) {
    return map("name", name, "namespace", namespace, "labels", allLabels());
  }

  private Map<String, Object> allLabels() {
    var all = new LinkedHashMap<String, Object>(labels);
    all.putAll(pod.selector());
    return all;
  }
}
