package dev.muster.cli.torchrun;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.cli.UserError;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

class TorchrunFlagsTest {
  @TempDir Path temp;

  @Command(name = "run")
  private static final class Run {
    @Mixin TorchrunFlags flags = new TorchrunFlags();
    @Parameters List<String> command = List.of();
  }

  private static Run parsed(Map<String, String> environment, String line) {
    var run = new Run();
    var commandLine = new CommandLine(run);
    commandLine.setStopAtPositional(true);
    commandLine.setDefaultValueProvider(new PetDefaults(environment));
    commandLine.parseArgs(line.isEmpty() ? new String[0] : line.split(" "));
    return run;
  }

  private static Map<String, String> overrides(String line) {
    return parsed(Map.of(), line).flags.overrides();
  }

  @Test
  void givenAnElasticRange_whenRead_thenWorldMinimumAndAgents() {
    assertThat(overrides("--nnodes 2:4 --nproc-per-node 8"))
        .containsEntry("muster.job.workers", "32")
        .containsEntry("muster.job.min-workers", "16")
        .containsEntry("muster.agents.count", "4");
    assertThat(overrides("--nproc-per-node=3"))
        .containsEntry("muster.job.workers", "3")
        .containsEntry("muster.agents.count", "1");
    assertThat(overrides("")).as("nothing said").isEmpty();
  }

  @Test
  void givenCpu_whenRead_thenARankForEachCore() {
    assertThat(overrides("--nproc-per-node cpu"))
        .containsEntry("muster.job.workers", "" + Runtime.getRuntime().availableProcessors());
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "--nnodes 4:2",
        "--nnodes 0",
        "--nnodes 1:2:3",
        "--nproc-per-node 0",
        "--nproc-per-node many",
        "--tee 4",
        "--redirects 0:1,x",
      })
  void givenAWrongValue_whenRead_thenRefused(String line) {
    assertThatThrownBy(() -> parsed(Map.of(), line))
        .isInstanceOf(CommandLine.ParameterException.class);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "-m --no-python x",
        "--standalone --nnodes 2",
        "--node-rank 1",
        "--nnodes 2 --node-rank 1 --master-addr 127.0.0.1",
        "--nnodes 2 --node-rank 0 --master-addr trainer-0.trainer",
        "--nnodes 1:2 --rdzv-endpoint head:29400",
      })
  void givenWhatCannotBeFollowed_whenAsked_thenSaidAtOnce(String line) {
    assertThatThrownBy(() -> overrides(line)).isInstanceOf(UserError.class);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "--nnodes 2 --node-rank 0 --master-addr 127.0.0.1 --master-port 29500",
        "--nnodes 2 --rdzv-backend c10d --rdzv-endpoint localhost:0",
        "--nnodes 2 --rdzv-endpoint [::1]:29400",
        "--nnodes 1 --node-rank 0 --master-addr trainer-0.trainer",
        "--rdzv-endpoint head:29400",
        "--standalone --node-rank 1 --master-addr head",
      })
  void givenNodesThatAreAllHere_whenAsked_thenTheyAreStarted(String line) {
    assertThat(overrides(line)).isNotNull();
  }

  @Test
  void givenAPodOfACluster_whenToldSoByVariables_thenRefusedWithAWayOut() {
    var pod = Map.of("PET_NNODES", "2", "PET_NODE_RANK", "1", "PET_MASTER_ADDR", "trainer-0");
    assertThatThrownBy(() -> parsed(pod, "").flags.overrides())
        .isInstanceOf(UserError.class)
        .hasMessageContaining("meet at trainer-0")
        .hasMessageContaining("muster token");
    var lonely = Map.of("PET_NNODES", "2", "PET_NODE_RANK", "1");
    assertThatThrownBy(() -> parsed(lonely, "").flags.overrides())
        .hasMessageContaining("node 1 of a job on several machines")
        .hasMessageContaining("PET_MASTER_ADDR");
  }

  @ParameterizedTest
  @CsvSource(
      nullValues = "unset",
      value = {
        "unset,      8, 8",
        "'',         8, 0",
        "'0,1',      8, 2",
        "'2, 7',     8, 2",
        "'0,-1,1',   8, 1",
        "'0,8,1',    8, 1",
        "'0,0',      8, 0",
        "'GPU-a,MIG-b', 8, 2",
        "NoDevFiles, 8, 0",
        "'0,1',      0, 0",
      })
  void givenVisibleDevices_whenCounted_thenAsTheDriverDoes(String visible, int present, int seen) {
    assertThat(VisibleGpus.count(visible, present)).isEqualTo(seen);
  }

  @Test
  void givenNamesForTheRanks_whenRead_thenTheyAreInTheirEnvironment() {
    assertThat(
            overrides(
                "--role trainer --rdzv-id 17 --signals-to-handle SIGTERM --shutdown-timeout 5"))
        .containsEntry("muster.worker.environment.ROLE_NAME", "trainer")
        .containsEntry("muster.worker.environment.TORCHELASTIC_RUN_ID", "17")
        .containsEntry("muster.worker.environment.TORCHELASTIC_SIGNALS_TO_HANDLE", "SIGTERM")
        .containsEntry("muster.job.grace", "5s");
  }

  @Test
  void givenAScript_whenStarted_thenItsRanksAreToldApartAsThere() {
    var virtual = parsed(Map.of("PET_VIRTUAL_LOCAL_RANK", "1"), "").flags;
    assertThat(virtual.start(List.of("train.py"), false))
        .isEqualTo(
            Map.of(
                "muster.worker.settings.macros",
                "true",
                "muster.worker.settings.virtual-local-rank",
                "true"));
    assertThatThrownBy(() -> virtual.start(List.of("train.py"), true))
        .isInstanceOf(UserError.class);
    assertThat(parsed(Map.of(), "").flags.start(List.of("sh", "-c", "kill $$"), false)).isEmpty();
  }

  @Test
  void givenPetVariables_whenNotOnTheLine_thenTheyAreTheFlags() {
    var environment =
        Map.of("PET_NPROC_PER_NODE", "2", "PET_NNODES", "3", "PET_STANDALONE", "0", "PET_ROLE", "");
    assertThat(parsed(environment, "--nnodes 1").flags.overrides())
        .containsEntry("muster.job.workers", "2")
        .doesNotContainKey("muster.worker.environment.ROLE_NAME");
    var module = parsed(Map.of("PET_MODULE", "1"), "pkg.train");
    assertThat(module.flags.command(module.command)).endsWith("-u", "-m", "pkg.train");
  }

  @Test
  void givenFlagsOfItsRendezvous_whenGiven_thenNamedAsIgnored() {
    var run =
        parsed(Map.of(), "--rdzv-backend c10d --master-port=29500 --role x y --rdzv-conf a=b");
    assertThat(run.flags.ignored()).containsExactly("--rdzv-backend", "--master-port");
    assertThat(run.command).as("what follows is the script's").hasSize(3);
  }

  @Test
  void givenAnExitBarrierTimeout_whenRead_thenItIsCheckedAndSaidToHaveNoEffect() {
    var flags = parsed(Map.of(), "--exit-barrier-timeout 0.5 --rdzv-conf a=b train.py").flags;
    assertThat(flags.overrides()).isEmpty();
    assertThat(flags.ignored().stream().map(TorchrunFlags::ignoredLine))
        .containsExactly(
            "ignored: --exit-barrier-timeout, a node stays until the ranks of all nodes have ended",
            "ignored: --rdzv-conf, Muster has its own rendezvous");
    assertThatThrownBy(() -> overrides("--exit-barrier-timeout=-1"))
        .isInstanceOf(UserError.class)
        .hasMessageContaining("0 or more seconds");
  }

  @Test
  void givenPetPrintCompletion_whenRead_thenTheScriptRunsAsUnderTorchrun() {
    assertThat(parsed(Map.of("PET_PRINT_COMPLETION", "zsh"), "").flags.completionShell()).isEmpty();
  }

  @Test
  void givenAScript_whenStarted_thenPythonRunsItUnbuffered() throws IOException {
    var script = Files.createFile(temp.resolve("train.py")).toString();
    var starts = new Script(Map.of("PYTHON_EXEC", "/opt/python"));
    assertThat(starts.command(List.of(script, "--lr", "1"), false, false))
        .containsExactly("/opt/python", "-u", script, "--lr", "1");
    assertThat(starts.command(List.of(script), false, true)).containsExactly(script);
    assertThat(starts.command(List.of("echo", "x.py"), false, false))
        .containsExactly("echo", "x.py");
    assertThatThrownBy(() -> starts.command(List.of(script + ".py"), false, false))
        .isInstanceOf(UserError.class)
        .hasMessageContaining("no such script");
  }

  @ParameterizedTest
  @CsvSource({
    "'',                              0, true,  true",
    "-r 3,                            0, false, false",
    "-r 1,                            1, false, true",
    "'-r 3 -t 2',                     0, false, true",
    "'--redirects 0:3,1:1',           0, false, false",
    "'--redirects 0:3,1:1',           1, false, true",
    "'--redirects 0:3,1:1',           2, true,  true",
    "'--local-ranks-filter 1,2',      0, false, false",
    "'--local-ranks-filter 1,2 -r 3', 1, false, false",
    "'--local-ranks-filter 1,2',      2, true,  true",
  })
  void givenChoicesOfStreams_whenALineComes_thenShownOrNot(
      String line, int localRank, boolean out, boolean err) {
    var output = parsed(Map.of(), line).flags.output();
    assertThat(output.shows(localRank, false)).isEqualTo(out);
    assertThat(output.shows(localRank, true)).isEqualTo(err);
  }

  @Test
  void givenTee_whenShown_thenItsPrefix() {
    assertThat(parsed(Map.of(), "-t 3 --role r").flags.output().prefix(5, 1)).isEqualTo("[r1]:");
    assertThat(RankOutput.ALL.prefix(5, 1)).isEqualTo("[rank 5] ");
    var own = parsed(Map.of(), "--log-line-prefix-template ${hostname}:$rank:${x}").flags.output();
    assertThat(own.prefix(5, 1)).isEqualTo(HostName.own() + ":5:${x}");
  }

  @Test
  void givenAFolderOfLogs_whenTheRunHasAName_thenNeverTheSameTwice() {
    assertThat(parsed(Map.of(), "--log-dir /l --rdzv-id 7").flags.logsOf("r1"))
        .isEqualTo(Path.of("/l/7_r1"));
    assertThat(parsed(Map.of(), "--log-dir /l").flags.logsOf("r1")).isEqualTo(Path.of("/l/r1"));
    assertThat(parsed(Map.of(), "").flags.logsOf("r1")).isNull();
  }
}
