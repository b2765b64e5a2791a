package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.RunId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.JobSpecReader;
import dev.muster.protocol.message.ToAgent.Place;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Where a plain command is told to meet the others. */
class WorkerEnvironmentTest {
  private static final RunId RUN = new RunId("r1");
  private static final WorkerId WORKER = new WorkerId(new NodeId("n0"), 0);

  private final WorkerEnvironment environment = new WorkerEnvironment(Map.of(), null);

  private Map<String, String> plain(long generation, int localWorldSize, String store)
      throws Exception {
    var place = new Place(new Generation(generation), 0, 2, 0, localWorldSize, 0, 1, 0, store);
    return plain(environment, place, job(Map.of()));
  }

  private static Map<String, String> plain(WorkerEnvironment from, Place place, JobSpec job) {
    return from.plain(RUN, WORKER, Path.of("agent.sock"), "00ff", place, Path.of("logs"), job);
  }

  private static JobSpec job(Map<String, String> keys) throws Exception {
    return JobSpecReader.read(List.of(), keys).job();
  }

  private static Place local(int rank, int of) {
    return new Place(new Generation(1), rank, of, rank, of, 0, 1, 0, "");
  }

  @Test
  void givenThreads_whenLaunched_thenOneForEachOfSeveralRanks_andALoneOneHasAll() throws Exception {
    assertThat(plain(environment, local(0, 2), job(Map.of())))
        .containsEntry("OMP_NUM_THREADS", "1")
        .doesNotContainKey("OPENBLAS_NUM_THREADS");
    assertThat(plain(environment, local(0, 1), job(Map.of()))).doesNotContainKey("OMP_NUM_THREADS");
    var ofUser = new WorkerEnvironment(Map.of("OMP_NUM_THREADS", "4"), null);
    assertThat(plain(ofUser, local(0, 2), job(Map.of()))).doesNotContainKey("OMP_NUM_THREADS");
  }

  @Test
  void givenHashSeed_whenTheUserHasSetNone_thenWorkersGetIt() {
    var variables = new HashMap<String, String>();
    new WorkerEnvironment(Map.of("PYTHONHASHSEED", "0"), null).fixHashSeed(variables, "7");
    assertThat(variables).isEmpty();
    environment.fixHashSeed(variables, "7");
    environment.fixHashSeed(variables, "8");
    assertThat(variables).containsExactly(Map.entry("PYTHONHASHSEED", "7"));
  }

  @Test
  void givenAVirtualLocalRank_whenLaunched_thenItsOwnGpuIsTheOnlyOne() throws Exception {
    var job = job(Map.of("muster.worker.settings.virtual-local-rank", "true"));
    assertThat(plain(environment, local(1, 2), job))
        .containsEntry("LOCAL_RANK", "0")
        .containsEntry("CUDA_VISIBLE_DEVICES", "1");
    var some = new WorkerEnvironment(Map.of("CUDA_VISIBLE_DEVICES", "4, 6"), null);
    assertThat(plain(some, local(1, 2), job)).containsEntry("CUDA_VISIBLE_DEVICES", "6");
  }

  @Test
  void givenMacrosInArguments_whenLaunched_thenFilledInForScriptsAlone() throws Exception {
    var words = "[\"/$local_rank\", \"a${local_rank}b$$\", \"$local_ranks ${x} $\"]";
    var script =
        job(
            Map.of(
                "muster.worker.managed",
                "false",
                "muster.worker.command",
                words,
                "muster.worker.settings.macros",
                "true"));
    assertThat(WorkerEnvironment.command(script.worker(), local(3, 4)))
        .containsExactly("/$local_rank", "a3b$", "$local_ranks ${x} $");
    var program =
        job(Map.of("muster.worker.managed", "false", "muster.worker.command", words)).worker();
    assertThat(WorkerEnvironment.command(program, local(3, 4))).isEqualTo(program.command());
  }

  @Test
  void givenThePythonPackage_whenLaunched_thenItComesAfterTheFoldersOfTheUser() throws Exception {
    var place = new Place(new Generation(1), 0, 1, 0, 1, 0, 1, 0, "");
    var own = Map.of("muster.worker.environment.PYTHONPATH", "/mine");
    for (var settings : List.of(own, Map.<String, String>of())) {
      var all =
          new WorkerEnvironment(Map.of("PYTHONPATH", "/shell"), Path.of("/opt/muster/python"))
              .plain(
                  RUN,
                  WORKER,
                  Path.of("agent.sock"),
                  "00ff",
                  place,
                  Path.of("logs"),
                  JobSpecReader.read(List.of(), settings).job());
      var users = settings.isEmpty() ? "/shell" : "/mine";
      assertThat(all).containsEntry("PYTHONPATH", users + ":/opt/muster/python");
    }
    assertThat(plain(1, 1, "")).as("without a package").doesNotContainKey("PYTHONPATH");
  }

  @Test
  void givenAStoreOfAnAgent_whenLaunched_thenTheRankIsItsClient() throws Exception {
    assertThat(plain(1, 2, "10.0.0.1:4003"))
        .containsEntry("TORCHELASTIC_USE_AGENT_STORE", "True")
        .containsEntry("MASTER_ADDR", "10.0.0.1")
        .containsEntry("MASTER_PORT", "4003");
  }

  @Test
  void givenNoStore_whenLaunched_thenRankZeroServesItWhereAllAgentsLook() throws Exception {
    var first = plain(1, 1, "");
    assertThat(first)
        .containsEntry("TORCHELASTIC_USE_AGENT_STORE", "False")
        .containsEntry("MASTER_ADDR", "127.0.0.1")
        .containsEntry("MASTER_PORT", plain(1, 1, "").get("MASTER_PORT"));
    assertThat(plain(2, 1, "").get("MASTER_PORT")).isNotEqualTo(first.get("MASTER_PORT"));
  }

  @Test
  void givenRankZeroServesTheStoreHere_thenNoOutgoingConnectionGetsItsPort() throws Exception {
    var port = plain(environment, local(0, 2), job(Map.of())).get("MASTER_PORT");
    assertThat(Integer.parseInt(port)).as("below the ephemeral range").isBetween(1024, 32_767);
  }

  @Test
  void givenRankZeroServesTheStoreOnAnotherHost_whenARankStarts_thenItMeetsItThere()
      throws Exception {
    var port = plain(3, 1, "10.0.0.1:0").get("MASTER_PORT");
    assertThat(plain(3, 1, "10.0.0.1:0"))
        .containsEntry("MASTER_ADDR", "10.0.0.1")
        .containsEntry("TORCHELASTIC_USE_AGENT_STORE", "False");
    assertThat(Integer.parseInt(port)).isGreaterThan(1024);
  }

  @Test
  void givenAHostAmongOthers_whenARankStarts_thenItMeetsThemByTheRightCard() throws Exception {
    var among = new WorkerEnvironment(Map.of(), null, Optional.of("eth1"));
    assertThat(plain(among, local(0, 2), job(Map.of())))
        .containsEntry("GLOO_SOCKET_IFNAME", "eth1")
        .containsEntry("NCCL_SOCKET_IFNAME", "=eth1");
    var ofUser =
        new WorkerEnvironment(Map.of("GLOO_SOCKET_IFNAME", "ib0"), null, Optional.of("eth1"));
    assertThat(plain(ofUser, local(0, 2), job(Map.of()))).doesNotContainKey("GLOO_SOCKET_IFNAME");
    assertThat(plain(0, 2, "127.0.0.1:4003")).doesNotContainKey("GLOO_SOCKET_IFNAME");
    var alone = new WorkerEnvironment(Map.of(), null, Optional.of("lo"));
    assertThat(plain(alone, local(0, 2), job(Map.of()))).doesNotContainKey("GLOO_SOCKET_IFNAME");
  }

  // NCCL's src/misc/param.cc: a line of the file counts only if the variable is not set.
  @Test
  void givenInterfaceInNcclConf_whenLaunched_thenNoVariableOverridesIt(@TempDir Path folder)
      throws Exception {
    var file = Files.writeString(folder.resolve("nccl.conf"), "NCCL_SOCKET_IFNAME=hsn\n") + "";
    var ofShell = new WorkerEnvironment(Map.of("NCCL_CONF_FILE", file), null, Optional.of("eth1"));
    assertThat(plain(ofShell, local(0, 2), job(Map.of())))
        .containsEntry("GLOO_SOCKET_IFNAME", "eth1")
        .doesNotContainKey("NCCL_SOCKET_IFNAME");
    var job = job(Map.of("muster.worker.environment.NCCL_CONF_FILE", file));
    assertThat(plain(new WorkerEnvironment(Map.of(), null, Optional.of("eth1")), local(0, 2), job))
        .doesNotContainKey("NCCL_SOCKET_IFNAME");
  }

  // userHomeDir in the same file, since NCCL 2.30.
  @Test
  void givenNcclConfInAnotherHome_whenLaunched_thenNoVariableOverridesIt(@TempDir Path home)
      throws Exception {
    Files.writeString(home.resolve(".nccl.conf"), "NCCL_SOCKET_IFNAME=hsn\n");
    var ofShell = new WorkerEnvironment(Map.of("HOME", "" + home), null, Optional.of("eth1"));
    assertThat(plain(ofShell, local(0, 2), job(Map.of()))).doesNotContainKey("NCCL_SOCKET_IFNAME");
  }

  // As _set_local_rank_env of torchrun's local_elastic_agent.py.
  @Test
  void givenHipVisibleDevices_whenTheLocalRankIsVirtual_thenBothVariablesNameItsGpu()
      throws Exception {
    var job = job(Map.of("muster.worker.settings.virtual-local-rank", "true"));
    var shell = Map.of("HIP_VISIBLE_DEVICES", "4,6", "CUDA_VISIBLE_DEVICES", "0,1");
    assertThat(plain(new WorkerEnvironment(shell, null), local(1, 2), job))
        .containsEntry("HIP_VISIBLE_DEVICES", "6")
        .containsEntry("CUDA_VISIBLE_DEVICES", "6");
  }
}
