package dev.muster.cli.kubernetes;

import static dev.muster.cli.kubernetes.Yaml.map;

import dev.muster.cli.scheduler.NodeDomains;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * The pod that is one node of a run.
 *
 * @param name the name of the run's Kubernetes objects
 * @param secret the Secret with the token
 * @param arguments the arguments for {@code muster}
 */
record PodTemplate(
    String name,
    PodFlags flags,
    Uploads uploads,
    String secret,
    Replacements replacements,
    List<String> arguments) {
  static final String TOKEN_VARIABLE = "MUSTER_TOKEN";
  static final String TOKEN_KEY = "token";
  static final int PORT = 29480;
  static final String PORT_NAME = "muster";

  private static final String GPU = "nvidia.com/gpu";
  private static final String INSTALLATION = "/opt/muster";
  private static final String HOME = "/muster/home";
  private static final String WORKING_FOLDER = "/muster/work";
  private static final int READ_AND_EXECUTE = 0555;

  /** Returns the labels that select the pods of this run. */
  Map<String, Object> selector() {
    return map("app.kubernetes.io/name", "muster", "app.kubernetes.io/instance", name);
  }

  /** Returns the spec. Its pods have names in the Service of the same name. */
  Map<String, Object> spec() {
    return map(
        "restartPolicy",
        "Never",
        "subdomain",
        name,
        "terminationGracePeriodSeconds",
        flags.graceSeconds,
        "serviceAccountName",
        replacements.account(flags),
        "automountServiceAccountToken",
        replacements.isOn() ? Boolean.TRUE : flags.serviceAccount == null ? Boolean.FALSE : null,
        "enableServiceLinks",
        false, // a Service named "muster" would set MUSTER_ variables
        "imagePullSecrets",
        flags.pullSecrets.stream().map(each -> map("name", each)).toList(),
        "securityContext",
        flags.security().ofPod(),
        "nodeSelector",
        flags.nodeSelector.isEmpty() ? null : flags.nodeSelector,
        "tolerations",
        tolerations(),
        "affinity",
        replacements.affinity(),
        "topologySpreadConstraints",
        List.of(spreadOverNodes()),
        "initContainers",
        flags.musterImage == null ? null : List.of(installer()),
        "containers",
        List.of(container()),
        "volumes",
        volumes());
  }

  private List<Map<String, Object>> tolerations() {
    var keys = new ArrayList<>(flags.tolerations);
    if (flags.gpus > 0) {
      keys.add(GPU);
    }
    return keys.stream()
        .map(key -> map("key", key, "operator", "Exists", "effect", "NoSchedule"))
        .toList();
  }

  /** Two pods on one node could take the masters' quorum with them. */
  private Map<String, Object> spreadOverNodes() {
    return map(
        "maxSkew",
        1,
        "topologyKey",
        "kubernetes.io/hostname",
        "whenUnsatisfiable",
        "ScheduleAnyway",
        "labelSelector",
        map("matchLabels", selector()));
  }

  /** The copy keeps the dates of the jars, on which the class archive depends. */
  private Map<String, Object> installer() {
    var small = map("cpu", "100m", "memory", "512Mi"); // a quota requires requests
    return map(
        "name", "install-muster",
        "image", flags.musterImage,
        "command", List.of("cp", "-aT", INSTALLATION, "/installation/muster"),
        "resources", map("requests", small, "limits", map("memory", small.get("memory"))),
        "securityContext", flags.security().ofInstaller(),
        "terminationMessagePolicy", "FallbackToLogsOnError",
        "volumeMounts", List.of(mount("installation", "/installation")));
  }

  /** Kubeflow Trainer requires the name "node". */
  private Map<String, Object> container() {
    var secrets = flags.environmentSecrets.stream();
    return map(
        "name", "node",
        "image", flags.image,
        "command", List.of(flags.musterImage == null ? "muster" : INSTALLATION + "/bin/muster"),
        "args", arguments.stream().map(PodTemplate::unexpanded).toList(),
        "workingDir", workingFolder(),
        "env", environment(),
        "envFrom", secrets.map(each -> map("secretRef", map("name", each))).toList(),
        "ports", List.of(map("name", PORT_NAME, "containerPort", PORT)),
        "resources", resources(),
        "startupProbe", probe("/health/live", 5, 120),
        "livenessProbe", probe("/health/live", 20, 6),
        "readinessProbe", probe("/health/ready", 5, 3),
        "securityContext", flags.security().ofNode(),
        "terminationMessagePolicy", "FallbackToLogsOnError",
        "volumeMounts", mounts());
  }

  /** Kubernetes would replace {@code $(NAME)} by a variable, and {@code $$} by {@code $}. */
  private static String unexpanded(String word) {
    return word.replace("$", "$$");
  }

  private String workingFolder() {
    return ownsWorkingFolder() ? WORKING_FOLDER : flags.workingFolder;
  }

  private boolean ownsWorkingFolder() {
    return flags.workingFolder == null && !uploads.files().isEmpty();
  }

  /**
   * Libraries look for HOME and USER, and the image has no entry for an arbitrary user. By the
   * Job's id, a late pod knows that a failed run is not to be resumed.
   */
  private List<Map<String, Object>> environment() {
    var values = new LinkedHashMap<String, String>();
    values.put("HOME", HOME);
    values.put("USER", "muster");
    values.putAll(flags.environment);
    var variables = new ArrayList<Map<String, Object>>();
    values.forEach((key, value) -> variables.add(map("name", key, "value", unexpanded(value))));
    var token = map("secretKeyRef", map("name", secret, "key", TOKEN_KEY));
    variables.add(map("name", TOKEN_VARIABLE, "valueFrom", token));
    var job = map("fieldPath", "metadata.labels['batch.kubernetes.io/controller-uid']");
    variables.add(map("name", "MUSTER_LAUNCH", "valueFrom", map("fieldRef", job)));
    if (!values.containsKey(NodeDomains.VARIABLE)) {
      // Recent clusters copy this label from the node to the pod. Elsewhere the variable is empty.
      var zone = map("fieldPath", "metadata.labels['topology.kubernetes.io/zone']");
      variables.add(map("name", NodeDomains.VARIABLE, "valueFrom", map("fieldRef", zone)));
    }
    if (replacements.isOn()) {
      new TreeMap<>(replacements.variables())
          .forEach((key, value) -> variables.add(map("name", key, "value", value)));
      var node = map("fieldRef", map("fieldPath", "spec.nodeName"));
      variables.add(map("name", NodeDomains.HOST_VARIABLE, "valueFrom", node));
    }
    return variables;
  }

  /** CPUs have no limit, because one throttled rank would stall all others. */
  private Map<String, Object> resources() {
    var limits = map("memory", flags.memory, GPU, flags.gpus == 0 ? null : flags.gpus);
    limits.putAll(flags.resources);
    var requests = map("cpu", flags.cpus);
    limits.forEach(requests::putIfAbsent);
    return map("requests", requests, "limits", limits);
  }

  /** Returns null for a self-test, which serves no health endpoint. */
  private Map<String, Object> probe(String path, int periodSeconds, int failures) {
    if (!arguments.getFirst().equals("run")) {
      return null;
    }
    return map(
        "httpGet", map("path", path, "port", PORT_NAME),
        "periodSeconds", periodSeconds,
        "timeoutSeconds", periodSeconds,
        "failureThreshold", failures);
  }

  private List<Map<String, Object>> mounts() {
    var mounts = new ArrayList<>(List.of(mount("shm", "/dev/shm"), mount("home", HOME)));
    if (flags.musterImage != null) {
      mounts.add(mountPart("installation", "muster", INSTALLATION));
    }
    if (ownsWorkingFolder()) {
      mounts.add(mount("work", WORKING_FOLDER));
    }
    flags.volumes.forEach(volume -> mounts.add(volume.mount()));
    for (var file : uploads.files().keySet()) {
      mounts.add(mountPart("files", Uploads.key(file), Path.of(workingFolder(), file).toString()));
    }
    return mounts;
  }

  private static Map<String, Object> mount(String volume, String path) {
    return map("name", volume, "mountPath", path);
  }

  private static Map<String, Object> mountPart(String volume, String part, String path) {
    return map("name", volume, "mountPath", path, "subPath", part, "readOnly", true);
  }

  private List<Map<String, Object>> volumes() {
    var volumes = new ArrayList<Map<String, Object>>();
    volumes.add(map("name", "shm", "emptyDir", map("medium", "Memory")));
    volumes.add(map("name", "home", "emptyDir", map()));
    if (flags.musterImage != null) {
      volumes.add(map("name", "installation", "emptyDir", map()));
    }
    if (ownsWorkingFolder()) {
      volumes.add(map("name", "work", "emptyDir", map()));
    }
    flags.volumes.stream().map(Volume::definition).distinct().forEach(volumes::add);
    if (!uploads.files().isEmpty()) {
      var files = map("name", uploads.name(name), "defaultMode", READ_AND_EXECUTE);
      volumes.add(map("name", "files", "configMap", files));
    }
    return volumes;
  }
}
