package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.PrintWriter;
import java.io.StringWriter;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The manifests as text. KubernetesScenarioTest gives them to a real cluster. */
class KubernetesCommandTest {
  private static final String LINE = "--name=r --image=i --secret=s --checkpoints=s3://b/p ";
  private static final String METADATA =
      """
      metadata:
        name: r
        labels:
          app.kubernetes.io/name: muster
          app.kubernetes.io/instance: r
      """;

  private final StringWriter errors = new StringWriter();

  private String printed(int exitCode, String line) {
    var words = Stream.concat(Stream.of("kubernetes"), Stream.of(line.split(" ")));
    var output = new StringWriter();
    var command = MusterCommand.commandLine();
    command.setOut(new PrintWriter(output)).setErr(new PrintWriter(errors));
    assertThat(command.execute(words.toArray(String[]::new))).as("%s", errors).isEqualTo(exitCode);
    return output.toString();
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          --image=i --checkpoints=s3://b                             | --name is missing
          --name=r --image=i                                         | --checkpoints is missing
          --name=r --checkpoints=s3://b                              | --image is missing
          --name=r --image=i --checkpoints=/data2 --volume=c:/data   | on no writable --volume
          --name=r --image=i --checkpoints=/d/../e --volume=c:/d     | on no writable --volume
          --name=r --image=i --checkpoints=d/r --volume=c:/d         | on no writable --volume
          --name=r --image=i --checkpoints=/d/r --volume=c:/d:ro     | on no writable --volume
          --name=r --image=i --checkpoints=/d                        | --checkpoints /shared/r,
          --name=r --image=i --checkpoints=s3://b --volume=c         | CLAIM:/PATH
          --name=r --image=i --checkpoints=s3://b --memory=512m      | bad --memory
          --name=r --image=i --checkpoints=s3://b --user=me          | bad --user
          --name=r --image=i --checkpoints=s3://b --capability=IPC_LOCK | add --user 0
          --name=r --image=i --checkpoints=s3://b --user=0 --capability=IPCLOCK | bad --capability
          --name=r --image=i --checkpoints=s3://b --kind=pod         | bad --kind
          --name=r --image=i --checkpoints=s3://b --nnodes=3:2       | bad number of nodes
          --name=r --image=i --checkpoints=s3://b --nnodes=2 --pods=1 | below the minimum
          --name=r --image=i --checkpoints=s3://b --upload=..        | below the current folder
          --name=r --image=i --checkpoints=s3://b --upload=src       | exceeds 170 KiB
          --name=r --image=i --checkpoints=s3://b --node-rank=0      | does not apply
          --name=r --image=i --checkpoints=s3://b --env=MUSTER_TOKEN=x | use --secret
          """)
  void givenLineThatCouldNotRun_whenPrinted_thenItIsRefused(String line, String message) {
    assertThat(printed(ExitCodes.USAGE, line + " train.py")).isEmpty();
    assertThat(errors.toString()).contains(message);
  }

  @Test
  void givenRequestsForPods_whenPrinted_thenOnlyJobInQueueOfKueueIsElastic() {
    var queue = "--label=kueue.x-k8s.io/queue-name=q ";
    var elastic = "kueue.x-k8s.io/elastic-job: \"true\"";
    assertThat(printed(0, LINE + queue + "--replace-nodes=1 train.py"))
        .contains(elastic, "- workloads", "safe-to-evict: \"true\"");
    assertThat(printed(0, LINE + "--replace-nodes=1 train.py")).doesNotContain("kueue");
    assertThat(printed(0, LINE + queue + "train.py")).doesNotContain(elastic);
    var topology = "--annotation=kueue.x-k8s.io/podset-required-topology=rack ";
    printed(ExitCodes.USAGE, LINE + queue + topology + "--replace-nodes=1 train.py");
    assertThat(errors.toString()).contains("Kueue does not resize");
  }

  @Test
  void givenSelfTest_whenPrinted_thenThePodsCheckAndHaveNoProbes() {
    assertThat(printed(0, LINE + "--self-test --nnodes=2"))
        .containsPattern("- check\\s+- --self-test")
        .doesNotContain("Probe");
  }

  @Test
  void givenGpusAndGracePeriod_whenPrinted_thenMusterKnowsOfBoth() {
    assertThat(printed(0, LINE + "--gpus=8 --nnodes=2:4 --grace-period=60 train.py --gpus=1"))
        .contains("parallelism: 4", "completions: 4", "terminationGracePeriodSeconds: 60")
        .contains("nvidia.com/gpu: 8", "- -Dmuster.job.stop-within=50s")
        .containsPattern("- --nproc-per-node\\s+- \"8\"")
        .containsPattern("- train.py\\s+- --gpus=1")
        .doesNotContain("kind: Secret", "PodMonitor", "--public-metrics");
  }

  // Pods inherit a small memlock limit, which IPC_LOCK lifts only for root:
  // https://github.com/NVIDIA/nvidia-container-toolkit/issues/2037
  @Test
  void givenRdma_whenPodsMayNotLockMemory_thenBothRemediesAreNamed() {
    assertThat(printed(0, LINE + "--resource=rdma/hca=1 train.py")).contains("runAsNonRoot: true");
    assertThat(errors.toString()).contains("--user 0 --capability IPC_LOCK", "LimitMEMLOCK");
  }

  @Test
  void givenRootWithCapability_whenPrinted_thenVolumesKeepTheirGroup() {
    var flags = "--resource=rdma/hca=1 --user=0 --capability=cap_ipc_lock --annotation=a/b=c,d=e";
    assertThat(printed(0, LINE + flags + " train.py"))
        .contains("runAsUser: 0", "      annotations:\n        a/b: \"c,d=e\"")
        .containsPattern("add:\\s+- IPC_LOCK")
        .doesNotContain("runAsNonRoot", "fsGroup:");
    assertThat(errors.toString()).isEmpty();
  }

  /**
   * An API server accepted the expected texts of this test and the next under the published schemas
   * that docs/guides/kubernetes.md names. After a change, install those CRDs and check again with
   * {@code kubectl apply --dry-run=server}.
   */
  @Test
  void givenJobSet_whenPrinted_thenItWrapsTheSpecOfTheJob() {
    var wrapper =
        """
        spec:
          network:
            enableDNSHostnames: true
            publishNotReadyAddresses: true
          replicatedJobs:
            - name: node
              replicas: 1
              template:
        """;
    assertThat(printed(0, LINE + "--kind=jobset train.py"))
        .isEqualTo(
            "apiVersion: jobset.x-k8s.io/v1alpha2\nkind: JobSet\n"
                + METADATA
                + wrapper
                + jobSpec("train.py").indent(8));
  }

  @Test
  void givenTrainJobWithPodMonitor_whenPrinted_thenItsRuntimeWrapsTheSpecOfTheJob() {
    assertThat(printed(0, LINE + "--kind=trainjob --pod-monitor --pods=3 train.py"))
        .isEqualTo(
            """
            apiVersion: trainer.kubeflow.org/v1alpha1
            kind: TrainingRuntime
            %1$sspec:
              mlPolicy:
                numNodes: 3
              template:
                spec:
                  network:
                    enableDNSHostnames: true
                    publishNotReadyAddresses: true
                  replicatedJobs:
                    - name: node
                      replicas: 1
                      template:
                        metadata:
                          labels:
                            trainer.kubeflow.org/trainjob-ancestor-step: trainer
            %2$s---
            apiVersion: trainer.kubeflow.org/v1alpha1
            kind: TrainJob
            %1$sspec:
              runtimeRef:
                apiGroup: trainer.kubeflow.org
                kind: TrainingRuntime
                name: r
              trainer:
                numNodes: 3
            ---
            apiVersion: monitoring.coreos.com/v1
            kind: PodMonitor
            %1$sspec:
              selector:
                matchLabels:
                  app.kubernetes.io/name: muster
                  app.kubernetes.io/instance: r
              podMetricsEndpoints:
                - port: muster
                  path: /metrics
            """
                .formatted(METADATA, jobSpec("--pod-monitor --pods=3 train.py").indent(12)));
  }

  private String jobSpec(String flags) {
    var job = printed(0, LINE + flags).split("---\n")[1];
    return job.substring(job.indexOf("\nspec:") + 1);
  }
}
