package dev.muster.cli.launchers;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.cli.MusterCommand;
import dev.muster.cli.UserError;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;

@Tag("slow")
@Tag("gate")
class LaunchLineTest {
  private static final CommandLine MUSTER = MusterCommand.commandLine();

  @TempDir Path temp;
  private final Map<String, String> environment = new HashMap<>();

  /** Returns the rewritten line, which {@code muster run} must accept. */
  private String translated(String line) {
    var words =
        new LaunchLine(MUSTER.getSubcommands().get("run").getCommandSpec(), environment, _ -> {})
            .translate(List.of(line.split(" ")));
    MUSTER.parseArgs(Stream.concat(Stream.of("run"), words.stream()).toArray(String[]::new));
    return String.join(" ", words).replace("-Dmuster.worker.environment.", "");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "--nproc_per_node 2 train.py --deepspeed ds.json --num_gpus 2 --config_file x",
        "--no-preload -Dmuster.job.seed=1 -t3 -- env A=1 train.py torchrun",
        "--workers 1 mpirun -np 2 python train.py",
        "python -m tool deepspeed",
        "--role deepspeed train.py",
        "-m deepspeed",
        "accelerate env",
        "trl env",
        "python t.py -m torch.distributed.run",
        "./not-torchrun x"
      })
  void givenNoLauncher_whenTranslated_thenTheLineStays(String line) {
    assertThat(translated(line)).isEqualTo(line);
  }

  @Test
  void givenTheLineOfTorchtitan_whenTranslated_thenTheModuleKeepsItsOwnModuleFlag() {
    assertThat(
            translated(
                "--elastic -- torchrun --nproc_per_node=8 --rdzv_backend c10d"
                    + " --rdzv_endpoint=localhost:0 --local-ranks-filter 0 --role rank --tee 3"
                    + " -m torchtitan.train --module llama3 --config debug"))
        .isEqualTo(
            "--nproc-per-node=8 --rdzv-backend=c10d --rdzv-endpoint=localhost:0"
                + " --local-ranks-filter=0 --role=rank --tee=3 --module --interpreter=python3"
                + " --elastic -- torchtitan.train --module llama3 --config debug");
  }

  @Test
  void givenTheLinesOfLlamaFactory_whenTranslated_thenMustersOwnFlagsWin() {
    assertThat(
            translated(
                "--max_restarts 5 torchrun --nnodes 1:2 --nproc-per-node 4 --rdzv-id a"
                    + " --rdzv-backend c10d --rdzv-endpoint 127.0.0.1:1 --max-restarts 0 l.py x"))
        .endsWith("127.0.0.1:1 --interpreter=python3 --max_restarts 5 -- l.py x");
    assertThat(
            translated(
                "torchrun --nnodes 1 --node_rank 0 --nproc_per_node 2 --master_addr 127.0.0.1"
                    + " --master_port 1 l.py x"))
        .startsWith("--nnodes=1 --node-rank=0 --nproc-per-node=2 --master-addr=127.0.0.1");
  }

  @ParameterizedTest
  @CsvSource({
    "torchrun t,                                   --nproc-per-node=1 --interpreter=python3 -- t",
    "torchrun --nnode=1 --nproc 2 --nproc_per 3 t, --nnodes=1 --nproc-per-node=3 --interpreter",
    "torchrun --rdzv_endpoint= -r3 --no_python t,  --redirects=3 --no-python --nproc-per-node=1 --",
    "--nproc-per-node 4 torchrun t,                --interpreter=python3 --nproc-per-node 4 -- t",
    "--workers 1 --no-python torchrun --nproc 2 t, --nproc-per-node=2 --interpreter=python3 -- t",
  })
  void givenWhatTorchrunAccepts_whenTranslated_thenItMeansTheSame(String line, String start) {
    assertThat(translated(line)).startsWith(start);
  }

  @Test
  void givenDeepSpeedAsCommandOrAsFlags_whenTranslated_thenRanksGetItsArgumentAndVariables() {
    var expected =
        "--nproc-per-node=2 --interpreter=python3 LOCAL_SIZE=2 CROSS_SIZE=1"
            + " CUDA_VISIBLE_DEVICES=0,1 CROSS_RANK=0 --max-restarts 1"
            + " -- t.py --local_rank=${local_rank} --deepspeed ds.json $$local_rank";
    var script = " t.py --deepspeed ds.json $local_rank";
    assertThat(translated("--max-restarts 1 deepspeed --num_gpus=2 --master_port 1" + script))
        .isEqualTo(expected);
    assertThat(translated("--master_port 1 --num_gpus 2 --max-restarts 1" + script))
        .isEqualTo(expected);
  }

  @Test
  void givenDeepSpeedUnderElastic_whenTranslated_thenOnlyUnchangedScriptsGetTheLocalRank()
      throws IOException {
    assertThat(translated("--elastic deepspeed --num_gpus 2 t.py a"))
        .endsWith("--elastic -- t.py --local_rank=${local_rank} a");
    var script = Files.writeString(temp.resolve("t.py"), "import muster\nmuster.elastic(train)\n");
    assertThatThrownBy(() -> translated("--elastic deepspeed " + script))
        .hasMessageContaining("add --no_local_rank");
  }

  @Test
  void givenTorchrunAsModule_whenTranslated_thenItsPythonRunsTheScript() {
    assertThat(translated("--elastic /env/python3.11 -u -m torch.distributed.run --nproc 2 -m t"))
        .isEqualTo("--nproc-per-node=2 --module --interpreter=/env/python3.11 --elastic -- t");
  }

  @ParameterizedTest
  @CsvSource({"--local-rank", "--local_rank"})
  void givenLegacyLaunch_whenTranslated_thenRanksGetTheArgumentAsItsPyTorchSpellsIt(String flag)
      throws IOException {
    var torch = Files.createDirectories(temp.resolve("torch/distributed")).getParent();
    Files.writeString(torch.resolve("__init__.py"), "");
    Files.writeString(torch.resolve("distributed/run.py"), "f\"%s={rank}\"".formatted(flag));
    environment.put("PYTHONPATH", temp.toString());
    var start = "--nproc-per-node=2 --interpreter=python3 -- t.py ";
    for (var launcher : List.of("python3 -m", "-m")) {
      var line = launcher + " torch.distributed.launch --nproc_per_node=2 ";
      assertThat(translated(line + "t.py a")).isEqualTo(start + flag + "=${local_rank} a");
      assertThat(translated(line + "--use_env t.py a")).isEqualTo(start + "a");
    }
  }

  @ParameterizedTest
  @CsvSource({
    "mpirun -np 2 python t.py,                          mpirun",
    "--nproc-per-node 1 --nnodes 2 /bin/srun t.py,      srun",
    "--workers 2 colossalai run t.py,                   colossalai run",
    "env A=1 torchrun t.py,                             torchrun",
    "uv run accelerate launch t.py,                     accelerate launch",
    "python -W ignore -m torch.distributed.launch t.py, torch.distributed.launch",
  })
  void givenLauncherThatMusterCannotRead_whenTranslated_thenRefused(String line, String name) {
    assertThatThrownBy(() -> translated(line))
        .isInstanceOf(UserError.class)
        .hasMessageStartingWith(name + " starts ranks itself")
        .hasMessageContaining("muster run --nproc-per-node N");
  }

  @Test
  void givenTorchtune_whenTranslated_thenItsRecipeRunsOnEachRankOrItRunsOnce() throws IOException {
    install(
        "tune",
        """
        from argparse import Namespace
        from torch.distributed.run import run
        run(Namespace(module=False, training_script="/r.py", training_script_args=["-c", "/c"]))
        """);
    var torch = Files.createDirectories(temp.resolve("torch/distributed"));
    Files.writeString(torch.resolveSibling("__init__.py"), "");
    Files.writeString(torch.resolve("run.py"), "");
    assertThat(translated("tune run --nproc_per_node 2 r -c c"))
        .isEqualTo("--nproc-per-node=2 --interpreter=python3 -- /r.py -c /c");
    assertThat(translated("tune run r -c c"))
        .isEqualTo("--nproc-per-node=1 --no-python -- tune run r -c c");
  }

  /** Installs a front end whose main function has these statements. */
  private void install(String name, String statements) throws IOException {
    Files.writeString(
        Files.createDirectories(temp.resolve("front-1.dist-info")).resolve("entry_points.txt"),
        "[console_scripts]\n" + name + " = front:main\n");
    Files.writeString(
        Files.createDirectories(temp.resolve("front")).resolve("__init__.py"),
        "import os, subprocess, sys\ndef main():\n" + statements.indent(4));
    environment.put("PYTHONPATH", temp.toString());
  }

  @Test
  void givenFrontEndThatStartsPython_whenTranslated_thenItsScriptRunsWithOrWithoutTorchrun()
      throws IOException {
    install(
        "swift",
        """
        subprocess.run([sys.executable, "-c", "print('a query')"])
        ranks = os.getenv("NPROC_PER_NODE")
        launcher = ["-m", "torch.distributed.run", "--nproc_per_node", ranks] if ranks else []
        subprocess.run([sys.executable, *launcher, __file__, *sys.argv[2:]])
        """);
    var script = " -- " + temp.resolve("front/__init__.py") + " --model m";
    assertThat(translated("swift sft --model m"))
        .isEqualTo("--nproc-per-node=1 --interpreter=python3" + script);
    environment.put("NPROC_PER_NODE", "4");
    assertThat(translated("--elastic swift sft --model m"))
        .isEqualTo("--nproc-per-node=4 --interpreter=python3 --elastic" + script);
    assertThatThrownBy(() -> translated("--nproc-per-node 2 swift sft"))
        .hasMessageContaining("contradicts the line of swift sft");
  }

  @Test
  void givenFrontEndThatCountsGpus_whenTranslated_thenMustersFlagsWinAndItsVariablesStay()
      throws IOException {
    install(
        "llamafactory-cli",
        """
        line = "torchrun --nnodes 1 --node_rank 0 --nproc_per_node 8 --master_port 1 l.py"
        if os.getenv("FORCE_TORCHRUN") and sys.argv[2:]:
            subprocess.run(line.split() + sys.argv[2:], env={**os.environ, "ADDED": "1"})
        """);
    assertThat(translated("--nproc-per-node 2 llamafactory-cli train a.yaml"))
        .isEqualTo("--interpreter=python3 ADDED=1 --nproc-per-node 2 -- l.py a.yaml");
    assertThat(translated("--hosts a,b llamafactory-cli train a.yaml"))
        .isEqualTo("--interpreter=python3 ADDED=1 --hosts a,b -- l.py a.yaml");
    assertThatThrownBy(() -> translated("llamafactory-cli train"))
        .hasMessageContaining("ended without calling a launcher");
    assertThatThrownBy(() -> translated("lmf train")).hasMessageContaining("lmf is not installed");
  }

  @Test
  void givenVisibleGpus_whenDeepSpeedChoosesGpus_thenOnlyNamedSlotsReplaceThem() {
    environment.put("CUDA_VISIBLE_DEVICES", "2,3");
    assertThat(translated("--num_gpus 2 t.py")).doesNotContain("CUDA_VISIBLE_DEVICES");
    assertThat(translated("--include localhost:5,4 --no_local_rank --module t"))
        .contains("--nproc-per-node=2", "--module", "CUDA_VISIBLE_DEVICES=4,5")
        .endsWith("-- t");
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "torchrun --nproc 2                        | names no script",
        "torchrun --elastic t.py                   | go before the word torchrun",
        "torchrun --master t.py                    | write one of --master-addr, --master-port",
        "--workers 4 torchrun --nproc 2 t.py       | leave out --workers",
        "--deepspeed ds.json t.py                  | put it after the script's name",
        "deepspeed --deepspeed_config x t.py       | arguments of the script go after its name",
        "--num_nodes 2 --num_gpus 8 t.py           | needs a --hostfile",
        "--num_gpus two t.py                       | expected=a whole number actual=two",
        "--num_gpus 2 --include localhost:0 t.py   | in one way only",
        "--include worker-1:0 t.py                 | list it in a --hostfile",
        "--exclude localhost t.py                  | no slot is left",
        "-H /no/such/hostfile t.py                 | cannot read the hostfile",
        "--hosts a,b deepspeed t.py                | after the word deepspeed",
        "--autotuning run t.py                     | tune with deepspeed itself",
        "--elastic deepspeed --no_python /bin/sh   | add --no_local_rank",
      })
  void givenWhatCannotBeTaken_whenTranslated_thenTheErrorSaysWhatToDo(String line, String advice) {
    assertThatThrownBy(() -> translated(line))
        .isInstanceOf(UserError.class)
        .hasMessageContaining(advice);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "#!/opt/env/bin/python3.11\nimport sys\n",
        "#!/bin/sh\n'''exec' /opt/env/bin/python3.11 \"$0\" \"$@\"\n",
        "#!/bin/sh\n'''exec' '/opt/env/bin/python3.11' \"$0\" \"$@\"\n"
      })
  void givenTheLauncherOnThePath_whenTranslated_thenItsPythonRunsTheScript(String launcher)
      throws IOException {
    assertThat(Files.writeString(temp.resolve("torchrun"), launcher).toFile().setExecutable(true))
        .isTrue();
    environment.put("PATH", temp.toString());
    assertThat(translated("torchrun t.py")).contains("--interpreter=/opt/env/bin/python3.11 ");
    environment.put("PYTHON_EXEC", "/named/python");
    assertThat(translated("torchrun t.py")).contains("--interpreter=/named/python ");
  }
}
