package dev.muster.benchmarks.clusters;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.job.ShellLine;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Isolated;

/** The manifests in a real Kubernetes. Most checks share one cluster, which is slow to start. */
@Timeout(900)
@Tag("clusters")
@Isolated("a cluster that trains needs both cores")
class KubernetesScenarioTest {
  private static final List<String> ODD_WORDS =
      List.of("$(HOME)", "$$", "a \"b\" \\c: #d", "x\ny", "no", "1e3", "", "@odd.sh", "--");

  /**
   * This script ends with 93 only if it got its arguments, and once process 1 has reaped an orphan.
   */
  private static final String ODD_SCRIPT =
      """
      [ "$(printf '[%%s]' "$@" "$WORD")" = %s ] || exit 1
      orphan=$(sleep 0.1 >/dev/null & echo $!)
      while [ -e /proc/$orphan ]; do sleep 0.2; done
      exit 93
      """;

  /** Prints whether it may lock 100 MB under the usual limit, as RDMA has to. */
  private static final String LOCK_SCRIPT =
      """
      import ctypes, resource
      limit = min(8 << 20, resource.getrlimit(resource.RLIMIT_MEMLOCK)[0] % 2**64)
      resource.setrlimit(resource.RLIMIT_MEMLOCK, (limit, limit))
      print("mlock:", ctypes.CDLL(None).mlock(ctypes.create_string_buffer(10**8), 10**8))
      """;

  /** This test has a cluster of its own, since the restricted level refuses root. */
  @Test
  void givenIpcLock_whenRankLocksMemory_thenOnlyRootMay() throws IOException {
    var workspace = Scenarios.workspace();
    Files.writeString(workspace.folder().resolve("lock.py"), LOCK_SCRIPT);
    try (var cluster = new KubernetesCluster()) {
      cluster.up(workspace);
      cluster.kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce-");
      for (var user : List.of("0", "1000")) {
        var words = new ArrayList<>(List.of("--name=lock-" + user, "--annotation=a/b=c"));
        words.add("--checkpoints=" + workspace.folder().resolve("lock-" + user));
        words.addAll(List.of("--user=0", "--capability=IPC_LOCK", "--upload=lock.py", "lock.py"));
        cluster.apply(
            "lock.yaml", cluster.manifests(words).replace("runAsUser: 0", "runAsUser: " + user));
      }
      cluster.kubectl("wait", "job", "--all", "--for=condition=Complete", "--timeout=120s");
      assertThat(cluster.kubectl("logs", "job/lock-0")).contains("mlock: 0");
      assertThat(cluster.kubectl("logs", "job/lock-1000")).contains("mlock: -1");
      assertThat(cluster.kubectl("get", "pods", "-oyaml")).contains("a/b: c");
    }
  }

  /** Replacing pods takes minutes, so {@code muster bench clusters} has the other faults. */
  @Test
  void givenManifests_whenFaultsStrike_thenTrainingLosesNothing() throws IOException {
    Scenarios.assertPromisesKept(
        new CheckedCluster(), Fault.GROWTH, Fault.KILLED_RANK, Fault.DRAIN);
  }

  private static final class CheckedCluster extends KubernetesCluster {
    @Override
    public void up(Workspace workspace) throws IOException {
      super.up(workspace);
      submitOddJob(workspace);
      typeTheGuide(workspace);
    }

    /** The guide's pods remain pending, because the cluster has no GPUs. */
    private void typeTheGuide(Workspace workspace) throws IOException {
      var guide = Files.readString(workspace.home().resolve("docs/guides/kubernetes.md"));
      var blocks = Pattern.compile("(?s)```bash\n(.*?)```").matcher(guide).results().toList();
      assertThat(blocks).hasSize(2);
      assertThat(blocks.getLast().group(1)).contains(GROW);
      var submit = blocks.getFirst().group(1);
      type(
          """
          kubectl create namespace guide
          kubectl() { command kubectl --namespace guide "$@"; }
          PYTORCH_IMAGE=localhost/base:1 MUSTER_IMAGE=localhost/muster:1
          """
              + submit
              + submit
              + blocks.getLast().group(1));
    }

    private void submitOddJob(Workspace workspace) throws IOException {
      var expected = ODD_WORDS.stream().collect(Collectors.joining("][", "[", "][$(HOME)]"));
      Files.writeString(
          workspace.folder().resolve("odd.sh"), ODD_SCRIPT.formatted(ShellLine.quoted(expected)));
      var words = new ArrayList<>(List.of("--name=Odd_1.0", "--label=odd=yes", "--upload=odd.sh"));
      words.addAll(List.of("--checkpoints=" + workspace.folder().resolve("odd"), "--user=12345"));
      words.addAll(List.of("--workdir=/", "--env=HOME=/", "--env=WORD=$(HOME)"));
      words.addAll(List.of("--max-restarts=0", "sh", "odd.sh"));
      words.addAll(ODD_WORDS);
      apply("odd.yaml", manifests(words));
    }

    /** The scenario calls this while two pods train. */
    @Override
    public void grow() throws IOException {
      kubectl("wait", "job", "--selector=odd", "--for=condition=Failed", "--timeout=120s");
      var odd = get("pods", "--selector=odd").path("items");
      assertThat(odd).as("exit code 93 is not retried").hasSize(1);
      assertThat(odd.at("/0/status/containerStatuses/0/state/terminated/message").asText())
          .startsWith("failed: ")
          .contains("exit code 93");

      var metrics = new ArrayList<String>();
      for (var pod : get("pods", PODS).path("items")) {
        var path = "/api/v1/namespaces/default/pods/%s:29480/proxy/metrics";
        metrics.add(kubectl("get", "--raw", path.formatted(pod.at("/metadata/name").asText())));
      }
      assertThat(metrics).hasSize(2).filteredOn(text -> text.contains("muster_step")).hasSize(1);
      assertThat(type("kubectl exec job/llama -- /opt/muster/bin/muster status"))
          .containsPattern("TRAINING|RUNNING")
          .contains("llama-0", "llama-1");
      super.grow();
    }
  }
}
