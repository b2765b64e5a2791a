package dev.muster.cli.kubernetes;

import static dev.muster.cli.kubernetes.Yaml.map;

import dev.muster.cli.UserError;
import dev.muster.master.scheduler.SchedulerDesk;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

/**
 * The objects that a run needs to replace its pods: an account with rights to its own Job, and the
 * blocker pods that {@code dev.muster.scheduler.kubernetes} describes.
 *
 * @param name the name of the run's Kubernetes objects
 * @param cap the value of {@code --replace-nodes}; 0: the run needs nothing
 */
record Replacements(String name, int cap) {
  private static final String RBAC = "rbac.authorization.k8s.io";
  private static final String KUEUE = "kueue.x-k8s.io";
  private static final String OCCUPIES = "muster.dev/occupies-node";

  boolean isOn() {
    return cap > 0;
  }

  /** Pods with this label keep the run's other pods off their node. */
  Map<String, String> label() {
    return isOn() ? Map.of(OCCUPIES, name) : Map.of();
  }

  /** A pod on a dead node stays there, and so keeps its successor away. */
  Map<String, Object> affinity() {
    var term =
        map("labelSelector", map("matchLabels", label()), "topologyKey", "kubernetes.io/hostname");
    var required = map("requiredDuringSchedulingIgnoredDuringExecution", List.of(term));
    return isOn() ? map("podAntiAffinity", required) : null;
  }

  Map<String, String> variables() {
    return Map.of(
        SchedulerDesk.KUBERNETES_JOB,
        name,
        "MUSTER_KUBERNETES_BLOCKERS",
        String.join(",", blockers()));
  }

  private List<String> blockers() {
    return IntStream.range(0, cap).mapToObj(number -> name + "-blocker-" + number).toList();
  }

  List<Map<String, Object>> objects(Manifests manifests) {
    var objects = new ArrayList<Map<String, Object>>();
    var flags = manifests.pod().flags();
    if (flags.serviceAccount == null) {
      objects.add(manifests.header("v1", "ServiceAccount", name));
    }
    var role = manifests.header(RBAC + "/v1", "Role", name);
    var controller = name + "-blockers";
    var rules =
        new ArrayList<>(
            List.of(
                rule("batch", "jobs", List.of(name), "get", "patch"),
                rule("", "pods", blockers(), "get", "patch", "delete"),
                rule("", "pods/binding", blockers(), "create"),
                rule("", "configmaps", List.of(controller), "get", "patch"),
                rule("", "events", List.of(), "list")));
    if (isElasticUnderKueue(manifests)) {
      rules.add(rule(KUEUE, "workloads", List.of(), "list"));
    }
    role.put("rules", rules);
    var binding = manifests.header(RBAC + "/v1", "RoleBinding", name);
    binding.put("roleRef", map("apiGroup", RBAC, "kind", "Role", "name", name));
    binding.put("subjects", List.of(map("kind", "ServiceAccount", "name", account(flags))));
    objects.addAll(List.of(role, binding, manifests.header("v1", "ConfigMap", controller)));
    blockers().forEach(blocker -> objects.add(blocker(blocker, manifests)));
    return objects;
  }

  /** Kueue would gate the pods of an elastic Job that is in no queue, and never release them. */
  private boolean isElasticUnderKueue(Manifests manifests) {
    return isOn() && manifests.labels().containsKey(KUEUE + "/queue-name");
  }

  /**
   * Returns the annotations of the run's Job.
   *
   * @throws UserError if Kueue would refuse that Job
   */
  Map<String, String> jobAnnotations(Manifests manifests) {
    if (!isElasticUnderKueue(manifests)) {
      return Map.of();
    }
    for (var kind : List.of("required", "preferred")) {
      var topology = "%s/podset-%s-topology".formatted(KUEUE, kind);
      if (manifests.pod().flags().annotations.containsKey(topology)) {
        throw UserError.usage(
            "Kueue does not resize a Job with %s; instead of --replace-nodes, add spare nodes by"
                    .formatted(topology)
                + " --pods");
      }
    }
    return Map.of(KUEUE + "/elastic-job", "true");
  }

  String account(PodFlags flags) {
    return flags.serviceAccount == null && isOn() ? name : flags.serviceAccount;
  }

  private static Map<String, Object> rule(
      String group, String resource, List<String> names, String... verbs) {
    return map(
        "apiGroups", List.of(group),
        "resources", List.of(resource),
        "resourceNames", names,
        "verbs", List.of(verbs));
  }

  /** A blocker lacks the run's labels, by which the Service and the users select the nodes. */
  private Map<String, Object> blocker(String pod, Manifests manifests) {
    var flags = manifests.pod().flags();
    var small = map("cpu", "1m", "memory", "16Mi");
    var container =
        map(
            "name", "blocker",
            "image", flags.image,
            "command", List.of("sleep", "2000000000"),
            "resources", map("requests", small, "limits", map("memory", small.get("memory"))),
            "securityContext", flags.security().ofInstaller());
    var spec =
        map(
            "schedulerName", "none.muster.dev",
            "automountServiceAccountToken", false,
            "terminationGracePeriodSeconds", 0,
            "imagePullSecrets", flags.pullSecrets.stream().map(each -> map("name", each)).toList(),
            "securityContext", flags.security().ofPod(),
            "tolerations", List.of(map("operator", "Exists")),
            "containers", List.of(container));
    var metadata = map("name", pod, "namespace", manifests.namespace(), "labels", label());
    metadata.put("annotations", map("cluster-autoscaler.kubernetes.io/safe-to-evict", "true"));
    return map("apiVersion", "v1", "kind", "Pod", "metadata", metadata, "spec", spec);
  }
}
