package dev.muster.benchmarks.clusters;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.muster.protocol.job.ShellLine;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;

/**
 * Kubernetes, with the restricted Pod Security level enforced. The pods' image has only BusyBox,
 * and gets Python and the workspace from claims. Their working folder is read-only for them.
 */
public class KubernetesCluster implements Cluster {
  /** The line of docs/guides/kubernetes.md. */
  static final String GROW =
      "kubectl patch job llama -p '{\"spec\":{\"parallelism\":3,\"completions\":3}}'";

  private static final ObjectMapper JSON = new ObjectMapper();
  static final String PODS = "--selector=app.kubernetes.io/instance=llama";
  private static final String CLAIM =
      """
      ---
      apiVersion: v1
      kind: PersistentVolume
      metadata: {name: %1$s}
      spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteMany], hostPath: {path: %2$s}}
      ---
      apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: %1$s}
      spec: {volumeName: %1$s, accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}
      """;

  private final List<String> podFlags =
      new ArrayList<>(List.of("--image=localhost/base:1", "--muster-image=localhost/muster:1"));
  private final int nodes;
  private Workspace workspace;
  private Fixture kubernetes;
  private String lost;

  /** Has three nodes. */
  public KubernetesCluster() {
    this(3);
  }

  KubernetesCluster(int nodes) {
    this.nodes = nodes;
  }

  @Override
  public void up(Workspace workspace) throws IOException {
    this.workspace = workspace;
    kubernetes = new Fixture("kubernetes", nodes, workspace);
    kubernetes.up();
    kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted");
    var programs = Path.of("/usr");
    var folders = new ArrayList<>(List.of(programs));
    workspace.shares().stream().filter(path -> !path.startsWith(programs)).forEach(folders::add);
    var claims = new StringBuilder();
    for (var folder : folders) {
      var name = "share-" + folders.indexOf(folder);
      claims.append(CLAIM.formatted(name, JSON.writeValueAsString(folder.toString())));
      var access = workspace.folder().startsWith(folder) ? "" : ":ro";
      podFlags.add("--volume=" + name + ":" + folder + access);
    }
    apply("claims.yaml", claims.toString());
    workspace.environment().forEach((name, value) -> podFlags.add("--env=" + name + "=" + value));
    buildImage();
  }

  /**
   * Packaging would take a minute, so the image holds only the command that starts the checkout.
   */
  private void buildImage() throws IOException {
    var context = workspace.folder().resolve("image");
    var command = Files.createDirectories(context.resolve("bin")).resolve("muster");
    Files.copy(workspace.bin().resolve("muster"), command);
    Files.copy(workspace.home().resolve("Containerfile"), context.resolve("Containerfile"));
    kubernetes.call("image", context.toString());
  }

  @Override
  public void submit(Launcher launcher) throws IOException {
    var folder = workspace.folder();
    var manifests =
        manifests(
            List.of(
                "--name=llama",
                "--nnodes=2:3",
                "--pods=2",
                "--public-metrics",
                "--checkpoints=" + folder.resolve("checkpoints"),
                "--elastic",
                folder.resolve("train.py").toString()));
    apply("job.yaml", launcher == Launcher.MUSTER ? manifests : withTorchrun(manifests));
  }

  /** Returns what {@code muster kubernetes} prints for these words and this cluster's pods. */
  String manifests(List<String> words) throws IOException {
    var muster = workspace.bin().resolve("muster").toString();
    var line = new ArrayList<>(List.of("on", "control", muster, "kubernetes"));
    line.addAll(podFlags);
    line.addAll(words);
    return kubernetes.call(line.toArray(String[]::new));
  }

  /** The same pods, which Kubernetes replaces whatever their exit code. */
  private String withTorchrun(String manifests) throws IOException {
    var file = Files.writeString(workspace.folder().resolve("job.yaml"), manifests);
    var objects = JSON.readTree(kubectl("apply", "--dry-run=client", "-ojson", "-f", "" + file));
    var job = (ObjectNode) objects.findParent("podFailurePolicy");
    job.remove("podFailurePolicy");
    var container = (ObjectNode) job.at("/template/spec/containers/0");
    container.remove(List.of("args", "startupProbe", "livenessProbe", "readinessProbe"));
    var endpoint = rendezvousHost() + ".llama.default.svc.cluster.local:29400";
    container.set("command", JSON.valueToTree(workspace.torchrun(endpoint)));
    return objects.toString();
  }

  @Override
  public void grow() throws IOException {
    type(GROW);
  }

  @Override
  public String rendezvousHost() {
    return "llama-0";
  }

  @Override
  public void powerOff(String host) throws IOException {
    powerOffNode(nodeOf(host));
  }

  void powerOffNode(String node) throws IOException {
    lost = node;
    kubernetes.call("power-off", lost);
  }

  @Override
  public void restartAll() throws IOException {
    keepLogs("before-restart");
    if (lost != null) {
      kubernetes.call("power-on", lost);
    }
    if (outcome().isPresent()) {
      kubectl("delete", "job", "llama", "--cascade=foreground");
      kubectl("apply", "-f", "job.yaml");
      grow();
    } else {
      kubectl("delete", "pods", PODS, "--wait=false");
    }
  }

  @Override
  public void drain(String host) throws IOException {
    kubectl("drain", nodeOf(host), "--ignore-daemonsets", "--delete-emptydir-data");
  }

  private String nodeOf(String host) throws IOException {
    for (var pod : get("pods", "--field-selector=status.phase=Running").path("items")) {
      if (pod.at("/spec/hostname").asText().equals(host)) {
        return pod.at("/spec/nodeName").asText();
      }
    }
    throw new IOException("no running pod has the host name " + host);
  }

  @Override
  public OptionalInt outcome() throws IOException {
    var conditions = get("job", "llama").at("/status/conditions").findValuesAsText("type");
    return conditions.contains("Complete")
        ? OptionalInt.of(0)
        : conditions.contains("Failed") ? OptionalInt.of(1) : OptionalInt.empty();
  }

  JsonNode get(String kind, String which) throws IOException {
    return JSON.readTree(kubectl("get", kind, which, "-ojson"));
  }

  void apply(String file, String manifests) throws IOException {
    kubectl("apply", "-f", "" + Files.writeString(workspace.folder().resolve(file), manifests));
  }

  String kubectl(String... words) throws IOException {
    var command = new ArrayList<>(List.of("on", "control", "kubectl"));
    command.addAll(List.of(words));
    return kubernetes.call(command.toArray(String[]::new));
  }

  /** Runs a shell line on the control host, in the workspace's folder. */
  String type(String line) throws IOException {
    var script = "PATH=" + ShellLine.quoted(workspace.bin().toString()) + ":$PATH\n" + line;
    return kubernetes.call("on", "control", "bash", "-eo", "pipefail", "-c", script);
  }

  /** Reads the nodes' own files, because a lost node does not answer {@code kubectl logs}. */
  private void keepLogs(String name) throws IOException {
    type("tail -vn +1 \"$HOME\"/node*/log/pods/*/*/*.log >pods-" + name + ".log || :");
  }

  @Override
  public void close() throws IOException {
    try (var _ = kubernetes) {
      keepLogs("at-end");
    }
  }
}
