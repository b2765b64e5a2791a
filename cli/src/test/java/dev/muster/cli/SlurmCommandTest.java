package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.scheduler.SlurmTime;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The printed script runs here against stand-ins; SlurmScenarioTest submits it to Slurm. */
@Timeout(60)
class SlurmCommandTest {
  // With pyxis, a task sees only the folders that are mounted, starts in the image's folder, and
  // has no Slurm clients: https://github.com/NVIDIA/pyxis#usage and its issue 31. No task inherits
  // the functions that stand for those clients.
  private static final String SLURM =
      """
      srun() (
        image= mounted= start=/
        while [[ $1 == --* ]]; do
          echo "srun $1"
          case $1 in
            --container-image=*) image=${1#*=} ;;
            --container-mounts=*) mounted=${1#*=} ;;
            --container-workdir=*) start=${1#*=} ;;
          esac
          shift
        done
        if [[ $image ]]; then
          [[ $image != missing && ,$mounted, == *",$PWD:$PWD,"* ]] && cd "$start" || exit 1
        fi
        "$@"
      )
      apptainer() { echo "binds ${APPTAINER_BIND-$SINGULARITY_BIND}"; }
      export -f apptainer
      squeue() { case $3 in *%T) echo "$STATE" ;; *%x) echo old ;; *%r) echo $WAITS ;; esac; }
      sinfo() { printf '%s\\n' $PARTITION; }
      scontrol() { if [[ $1 == show ]]; then tr , '\\n' <<<"$3"; else echo "scontrol $*"; fi; }
      """;
  private static final String CLIENTS_ON_NODES =
      """
      scontrol() { echo 'KillWait                = 2 sec'; }
      export -f squeue scontrol
      """;
  private static final String MUSTER =
      """
      printf '[%s]' "$@"
      printf '\\nbad nodes: --exclude=b (b was lost)\\n'
      [ -z "$MUSTER_SLURM_STATES" ] || cat "$MUSTER_SLURM_STATES"
      [ -z "$SHARED" ] || echo "$SHARED" >"$MUSTER_SHARED_NOTE"
      if [ "$CANCEL" ]; then
        trap : TERM
        until grep -q 'SigCgt.*[4-7c-f]...$' /proc/$PPID/status; do sleep 0.05; done
        kill $PPID
        while [ -d "$SHARED" ] && [ -d /proc/$PPID ]; do sleep 0.05; done
      fi
      exit "$CODE"
      """;

  @TempDir private Path folder;
  private final StringWriter out = new StringWriter();

  private int slurm(String... words) {
    var line = MusterCommand.commandLine();
    var arguments = new String[words.length + 1];
    arguments[0] = "slurm";
    System.arraycopy(words, 0, arguments, 1, words.length);
    return line.setOut(new PrintWriter(out))
        .setErr(new PrintWriter(out))
        .execute(MusterCommand.words(line, arguments));
  }

  /** Returns the output of the printed script, with its exit code in the last line. */
  private String submit(Map<String, String> variables) throws IOException, InterruptedException {
    Files.writeString(folder.resolve("muster"), MUSTER);
    var script = out.toString().replaceFirst("command=\\(.*? run ", "command=(sh muster run ");
    var slurm = SLURM + (variables.containsKey("CLIENTS") ? CLIENTS_ON_NODES : "");
    var builder = new ProcessBuilder("bash", "-c", slurm + script).directory(folder.toFile());
    var environment = builder.environment();
    environment.putAll(Map.of("SLURM_JOB_ID", "7", "SLURM_JOB_NAME", "j", "SLURMD_NODENAME", "a"));
    environment.putAll(Map.of("SLURM_JOB_NUM_NODES", "1", "STATE", "RUNNING", "CODE", "0"));
    environment.putAll(variables);
    var process = builder.redirectErrorStream(true).start();
    return new String(process.getInputStream().readAllBytes()) + "exit " + process.waitFor();
  }

  @Test
  void givenFlagsOfBothCommands_thenEachGoesToItsPlace() {
    var words = "--elastic --nnodes 2:4 --spare-nodes=1 --name llama -p gpu --gpus-per-node h100:8";
    assertThat(slurm((words + " --time 4 train.py --time 9").split(" "))).isZero();
    assertThat(out.toString())
        .contains("--job-name=llama\n", "--nodes=5\n", "--partition=gpu\n", "--gres=gpu:h100:8\n")
        .contains("--time=4\n", "--signal=TERM@60\n", "--exclusive\n")
        .contains("stop-within=55s --elastic --nnodes 2:4 --name llama train.py --time 9)");
  }

  @Test
  void givenOptionsForSbatch_thenTheyAreQuotedAndReplaceDefaults() {
    slurm("--sbatch", "comment=a \"b\" #c", "--sbatch=--mem=4G", "train.py");
    assertThat(out.toString())
        .contains("#SBATCH --comment=\"a \\\"b\\\" #c\"\n", "#SBATCH --mem=4G\n")
        .doesNotContain("--mem=0");
  }

  // The pairs that src/common/slurm_opt.c of Slurm 26.05 calls mutually exclusive.
  @ParameterizedTest
  @CsvSource({
    "--gpus-per-node=8 --sbatch gpus-per-node=8, named twice",
    "--sbatch gres=gpu:8 --sbatch gpus-per-node=8, named twice",
    "--gpus-per-node=8 --sbatch gres=gpu:4, named twice",
    "--sbatch mem=1G --sbatch mem-per-gpu=1G, together with mem-per-gpu",
    "--sbatch cpus-per-task=1 --sbatch cpus-per-gpu=1, together with cpus-per-gpu",
    "--sbatch exclusive --sbatch oversubscribe, together with oversubscribe",
    "--sbatch core-spec=1 --sbatch thread-spec=1, together with thread-spec",
    "--sbatch gpus=16 --replace-nodes 1, the whole job"
  })
  void givenOptionsThatSlurmRefusesTogether_thenNoScriptIsPrinted(String line, String message) {
    assertThat(slurm((line + " train.py").split(" "))).isEqualTo(ExitCodes.USAGE);
    assertThat(out.toString()).contains(message).doesNotContain("#SBATCH");
  }

  @Test
  void givenFurtherResource_thenTheGpusStay() {
    slurm("--gpus-per-node=8", "--sbatch", "gres=nvme:1", "train.py");
    assertThat(out.toString()).contains("#SBATCH --gres=gpu:8,nvme:1\n");
  }

  @Test
  void givenRequestOfUnnamedArrayTask_thenItHasTheFirstJobsNameAndTask() throws Exception {
    slurm("--replace-nodes", "1", "train.py", "TASK");
    var script = out.toString().replace(" TASK)", " $SLURM_ARRAY_TASK_ID)");
    out.getBuffer().replace(0, out.getBuffer().length(), script);
    var request = new HashMap<>(Map.of("MUSTER_SLURM_REQUESTS", "j", "MUSTER_SLURM_SCRIPT", "."));
    request.putAll(Map.of("MUSTER_SLURM_FIRST_JOB", "5_3", "MUSTER_SLURM_LAUNCH", "6.0"));
    request.put("MUSTER_SLURM_ARRAY", "SLURM_ARRAY_JOB_ID=5 SLURM_ARRAY_TASK_ID=3");
    out.append("\nkill %1\n"); // Slurm ends the watcher of the first job.
    submit(request);
    assertThat(folder.resolve("j-7-a.out")).content().contains("[--name][slurm-6]", "[3]");
  }

  // Without --exclusive or a number of CPUs, a task gets one CPU:
  // https://slurm.schedmd.com/sbatch.html
  @ParameterizedTest
  @CsvSource({
    "mem=500G, true",
    "mem-per-gpu=60G, true",
    "mem-per-cpu=4G, true",
    "cpus-per-task=8, false",
    "cpus-per-gpu=8, false"
  })
  void givenSize_thenTheJobHasAllCpusUnlessItNamesSome(String size, boolean exclusive) {
    slurm("--sbatch", size, "train.py");
    assertThat(out.toString().contains("#SBATCH --exclusive\n")).isEqualTo(exclusive);
    assertThat(out.toString()).doesNotContain("--mem=0");
  }

  @ParameterizedTest
  @CsvSource({"--sbatch", "--srun"})
  void givenPyxis_thenOnlyTheRunIsInTheContainer(String flag) throws Exception {
    var line = "%1$s container-image=r#i:1 %1$s container-mounts=/a:/b --checkpoints=kept train.py";
    assertThat(slurm(line.formatted(flag).split(" "))).isZero();
    assertThat(out.toString()).doesNotContain("#SBATCH --container");
    assertThat(submit(Map.of("CODE", "75", "PARTITION", "a|failing|fan")))
        .contains("srun --container-image=r#i:1\n", "/kept,/a:/b\n", "scontrol requeue 7");
    assertThat(folder.resolve("j-7-a.out")).content().contains("[train.py]", "a|failing|fan");
  }

  // Apptainer's pkg/cmdline/flag.go ignores a SINGULARITY_ variable beside its APPTAINER_ twin.
  @ParameterizedTest
  @CsvSource({"APPTAINER_BIND", "SINGULARITY_BIND"})
  void givenBindsOfTheSite_thenApptainerKeepsThem(String variable) throws Exception {
    slurm("--apptainer", "image.sif", "--checkpoints=kept", "train.py");
    submit(Map.of(variable, "/scratch"));
    assertThat(folder.resolve("j-7-a.out")).content().contains("/kept,/scratch\n");
  }

  @Test
  void givenImageThatNeverStarted_thenTheJobIsNotRequeued() throws Exception {
    slurm("--sbatch", "container-image=missing", "train.py");
    assertThat(submit(Map.of()))
        .contains("on no node")
        .doesNotContain("requeue")
        .endsWith("exit 2");
    assertThat(submit(Map.of("SLURM_RESTART_COUNT", "1"))).contains("scontrol requeue 7");
  }

  @Test
  void givenAwkwardWords_thenTheNodeGetsThemUnchanged() throws Exception {
    slurm("train.py", "a b", "it's", "$HOME`x`", "1\n#SBATCH --x\n)", "", "@pom.xml", "--");
    assertThat(submit(Map.of())).endsWith("exit 0");
    assertThat(folder.resolve("j-7-a.out"))
        .content()
        .startsWith("[run][--name][slurm-7]")
        .contains("[train.py][a b][it's][$HOME`x`][1\n#SBATCH --x\n)][][@pom.xml][--]\n");
  }

  @ParameterizedTest
  @CsvSource({
    "75, RUNNING, 0, true",
    "143, RUNNING, 19, true",
    "143, RUNNING, 20, false",
    "143, COMPLETING, 0, false",
    "93, RUNNING, 0, false",
    "130, RUNNING, 0, false",
    "1, RUNNING, 0, false"
  })
  void givenAnExitCode_thenOnlyTemporaryFailuresRequeue(
      String code, String state, String restarts, boolean requeued) throws Exception {
    slurm("train.py");
    var output = submit(Map.of("CODE", code, "STATE", state, "SLURM_RESTART_COUNT", restarts));
    assertThat(output).endsWith("exit " + code);
    assertThat(output.contains("scontrol requeue 7")).isEqualTo(requeued);
  }

  /** In the last case the run is still saving when Slurm is about to kill it. */
  @ParameterizedTest
  @CsvSource({
    "CODE=75 CLIENTS=1 WAITS=Dependency, true",
    "CODE=75 CLIENTS=1 WAITS=Resources, false",
    "CODE=75 CLIENTS=1 SLURM_RESTART_COUNT=20, false",
    "CODE=143 CLIENTS=1 STATE=COMPLETING, false",
    "CODE=1 CLIENTS=1, false",
    "CODE=137 CLIENTS=1 STATE=COMPLETING CANCEL=1, false"
  })
  void givenUnsavedSnapshots_thenTheyStayOnlyIfTheJobMayGetItsNodeBack(String setting, boolean stay)
      throws Exception {
    var shared = Files.createTempDirectory(Path.of("/dev/shm"), "muster-slurm-test-");
    var snapshot = Files.createFile(shared.resolve("snapshot"));
    var variables = new HashMap<>(Map.of("SHARED", shared.toString()));
    Stream.of(setting.split(" "))
        .map(pair -> pair.split("="))
        .forEach(p -> variables.put(p[0], p[1]));
    try {
      slurm("train.py");
      assertThat(submit(variables)).endsWith("exit " + variables.get("CODE"));
      assertThat(Files.exists(shared)).isEqualTo(stay);
    } finally {
      Files.deleteIfExists(snapshot);
      Files.deleteIfExists(shared);
    }
  }

  @Test
  void givenNoteOfFolderOutsideSharedMemory_thenNothingIsRemoved(@TempDir Path other)
      throws Exception {
    slurm("train.py");
    submit(Map.of("CODE", "1", "SHARED", other.toString()));
    assertThat(other).exists();
  }

  @Test
  void givenTokenAndConfigurationElsewhere_thenTheContainerSeesThem(@TempDir Path other)
      throws Exception {
    var token = Files.createFile(other.resolve("token")).toString();
    var config = Files.createFile(other.resolve("run.conf")).toString();
    slurm("--srun", "container-image=image", "--config", config, "train.py");
    assertThat(submit(Map.of("MUSTER_TOKEN", token)))
        .contains("," + config + ":" + config, "," + token + ":" + token);
    assertThat(submit(Map.of("MUSTER_TOKEN", "mu1.secret"))).doesNotContain("mu1.");
  }

  @Test
  void givenTaskOfJobArray_thenOnlyThatTaskIsRequeued() throws Exception {
    slurm("train.py");
    assertThat(submit(Map.of("CODE", "75", "SLURM_ARRAY_JOB_ID", "7", "SLURM_ARRAY_TASK_ID", "3")))
        .contains("scontrol requeue 7_3\n");
  }

  @Test
  void givenBadNode_whenRequeued_thenItIsExcludedIfEnoughOthersRemain() throws Exception {
    slurm("train.py");
    assertThat(submit(Map.of("CODE", "75", "PARTITION", "a b old")))
        .contains("scontrol update JobId=7 ExcNodeList=b,old\n");
    assertThat(submit(Map.of("CODE", "75", "PARTITION", "b old"))).doesNotContain("ExcNodeList");
  }

  @ParameterizedTest
  @CsvSource({
    "--nodse 2 train.py, unknown flag --nodse",
    "--checkpoints, needs a value",
    "--name a/b train.py, bad --name",
    "--nodes 0 train.py, at least 1",
    "--time 4h train.py, --time must be",
    "--rdzv_endpoint=a:1 train.py, does not apply",
    "--sbatch ntasks-per-node=8 train.py, conflicts",
    "--srun ntasks=8 train.py, conflicts",
    "--sbatch exclusive=user train.py, one CPU",
    "--sbatch oversubscribe --sbatch mem=4G train.py, one CPU",
    "--apptainer a.sif --srun container-image=b train.py, not both",
    "'--partition a\nb train.py', on one line"
  })
  void givenWrongLine_thenNoScriptIsPrinted(String words, String message) {
    assertThat(slurm(words.split(" "))).isEqualTo(ExitCodes.USAGE);
    assertThat(out.toString()).contains(message).doesNotContain("#!");
  }

  @ParameterizedTest
  @CsvSource({"90, 5400", "2:30, 150", "4:00:00, 14400", "1-2, 93600", "1-0:1:1, 86461"})
  void givenTimeLimit_thenItIsReadAsBySbatch(String text, long seconds) {
    assertThat(SlurmTime.seconds(text)).isEqualTo(seconds);
  }
}
