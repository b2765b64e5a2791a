package dev.muster.benchmarks.clusters;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Isolated;

/** Replaces pods under RBAC and the restricted Pod Security level. */
@Timeout(900)
@Tag("replacements")
@Isolated("a cluster that trains needs both cores")
class KubernetesReplacementTest extends ReplacementScenario {
  private KubernetesCluster cluster;
  private int size;

  @Override
  void up(int machines) throws IOException {
    cluster = new KubernetesCluster(machines);
    cluster.up(workspace);
  }

  @Override
  void submit(int nodes, String flags, String program) throws IOException {
    size = nodes;
    var folder = workspace.folder();
    var words = new ArrayList<>(List.of("--name=llama", "--nnodes=" + nodes, "--spares=0"));
    words.removeIf(word -> word.startsWith("--nnodes") && flags.contains("--nnodes"));
    words.addAll(List.of(flags.split(" ")));
    words.addAll(List.of("--no-node-trials", "--checkpoints=" + folder.resolve("checkpoints")));
    words.add("--elastic");
    words.addAll(List.of((folder + "/" + program).split(" ")));
    cluster.apply("job.yaml", cluster.manifests(words));
    assertThat(may("patch job/llama")).isTrue();
    for (var other : List.of("patch job/other", "delete pod/other", "create pods", "list pods")) {
      assertThat(may(other)).as(other).isFalse();
    }
  }

  /** The blocker counts as a pod too. */
  @Override
  String limitNodes(int most) throws IOException {
    cluster.type("kubectl create quota nodes --hard=pods=" + (most + 1));
    await("the quota's status", () -> cluster.get("quota", "nodes").at("/status").has("used"));
    return "exceeded quota: nodes";
  }

  private boolean may(String action) throws IOException {
    var line = "kubectl auth can-i --as=system:serviceaccount:default:llama %s || :";
    return cluster.type(line.formatted(action)).strip().equals("yes");
  }

  @Override
  void powerOff(String machine) throws IOException {
    cluster.powerOffNode(machine);
  }

  @Override
  String output() throws IOException {
    return cluster.type("cat \"$HOME\"/node*/log/pods/*/node/*.log || :");
  }

  @Override
  int requests() throws IOException {
    return cluster.get("job", "llama").at("/spec/parallelism").asInt() - size;
  }

  private List<JsonNode> unfinishedPods() throws IOException {
    var pods = cluster.get("pods", "--field-selector=status.phase!=Succeeded,status.phase!=Failed");
    return pods.path("items").valueStream().toList();
  }

  @Override
  boolean holds(String machine) throws IOException {
    var there =
        unfinishedPods().stream()
            .filter(pod -> pod.at("/spec/nodeName").asText().equals(machine))
            .map(pod -> pod.at("/metadata/name").asText());
    if (!there.toList().equals(List.of("llama-blocker-0"))) {
      return true;
    }
    assertThat(cluster.type("kubectl drain --dry-run=server " + machine)).contains("drained");
    return false;
  }

  @Override
  String leader() throws IOException {
    return HostProcesses.leadersVariable("MUSTER_KUBERNETES_NODE").orElse("");
  }

  @Override
  void stop() throws IOException {
    var pod =
        unfinishedPods().stream()
            .filter(each -> each.at("/status/containerStatuses/0/ready").asBoolean())
            .map(each -> each.at("/metadata/name").asText())
            .filter(name -> name.matches("llama-\\d.*"))
            .findFirst()
            .orElseThrow();
    cluster.type("kubectl exec %s -c node -- /opt/muster/bin/muster stop || :".formatted(pod));
  }

  /** Only a kubelet can confirm that a pod has ended. */
  @Override
  String leftBehind(List<String> dead) throws IOException {
    return unfinishedPods().stream()
        .filter(pod -> !dead.contains(pod.at("/spec/nodeName").asText()))
        .map(pod -> pod.at("/metadata/name").asText())
        .collect(Collectors.joining(" "));
  }

  @Override
  void down() throws IOException {
    cluster.close();
  }
}
