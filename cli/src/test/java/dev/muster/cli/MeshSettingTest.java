package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.cli.rendezvous.JobIdentity;
import dev.muster.protocol.job.JobSpecReader;
import dev.muster.protocol.job.NodeLine;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.topology.Mesh;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;

/** New runs follow the conventions for meshes, and stored runs keep the mesh that they have. */
class MeshSettingTest {
  @TempDir Path temp;

  private static Map<String, String> line(String... words) {
    return CommandLine.populateCommand(new JobFlags(), words).overrides(List.of("true"), false);
  }

  private static Map<String, String> line(String mesh, int workers) {
    return line("--mesh=" + mesh, "--workers=" + workers);
  }

  private static JobFile job(Map<String, String> line) {
    return JobFile.of(null, line, Map.of());
  }

  /** Returns the job that a release without conventions has stored for this line. */
  private static JobFile literal(Map<String, String> line) throws Exception {
    return new JobFile(JobSpecReader.read(List.of(), line), false);
  }

  private RunFolder stored(JobFile job) throws Exception {
    var folder = new RunFolder(temp);
    Files.writeString(folder.job(), job.text());
    return folder;
  }

  @ParameterizedTest
  @ValueSource(
      strings = {"dp, tp = 2", "tp=4", "hsdp,tp=2", "edp,ep=2", "rep,shard=2", "dp0,dp1=2"})
  void givenAMeshThatNeedsNoConvention_whenRun_thenTheJobHasItAsTyped(String mesh)
      throws Exception {
    assertThat(job(line(mesh, 4))).isEqualTo(literal(line(mesh, 4)));
  }

  @ParameterizedTest
  @ValueSource(strings = {"TP", "mp", "seq", "sp", "tp_size"})
  void givenAnotherSpelling_whenRun_thenScriptsKeepItsNameAndItsRanksShareSamples(String axis) {
    var worker = job(line("dp," + axis + "=2", 4)).spec().worker();
    assertThat(worker.environment())
        .containsEntry(Mesh.VARIABLE, "dp," + axis + "=2")
        .containsEntry(Mesh.MODEL_AXES_VARIABLE, axis);
    assertThat(Mesh.parse(worker.settings().get(Mesh.SETTING)).knows(axis)).isTrue();
  }

  @Test
  void givenAMeshInAFile_whenRun_thenItFollowsTheConventionsToo() throws Exception {
    var file = Files.writeString(temp.resolve("a.conf"), MeshSetting.KEY + " = \"dp,TP=2\"");
    assertThat(JobFile.of(file, line("--workers=4"), Map.of()).spec().worker().settings())
        .containsEntry(Mesh.SETTING, "dp,TP(tp)=2");
  }

  @Test
  void givenMeshAndVariableInAFile_whenRun_thenScriptsLearnTheAxesOfTheModel() throws Exception {
    var text = "%s = \"mp=2\"\nmuster.worker.environment.%s = \"mp=2\"\nmuster.job.workers = 4";
    var file =
        Files.writeString(temp.resolve("a.conf"), text.formatted(MeshSetting.KEY, Mesh.VARIABLE));
    assertThat(JobFile.of(file, line(), Map.of()).spec().worker().environment())
        .containsEntry(Mesh.VARIABLE, "dp,mp=2")
        .containsEntry(Mesh.MODEL_AXES_VARIABLE, "mp");
  }

  @Test
  void givenOwnJavaTrainer_whenRun_thenItsMeshFollowsTheConventionsToo() throws Exception {
    var settings =
        job(line("--managed", "--mesh=dp,sp=2", "--workers=4")).spec().worker().settings();
    assertThat(settings).containsEntry(Mesh.SETTING, MeshSetting.stored("dp,sp=2", 4));
    assertThat(settings.get(Mesh.SETTING)).isNotEqualTo("dp,sp=2");
  }

  @Test
  void givenExpertsTakenFromTheDataAxis_whenTheLineIsRepeated_thenItIsTheSameMesh() {
    var typed = "data_parallel_size=4,ep=2";
    assertThat(MeshSetting.same(typed, MeshSetting.stored(typed, 4))).isTrue();
  }

  @Test
  void givenStoredRunWithTheFormerDefaultOfKeepLast_thenItsLineStillDescribesIt() throws Exception {
    var line = job(line());
    assertThat(Resizing.describes(line, stored(job(line("-Dmuster.checkpoint.keep-last=3")))))
        .isTrue();
    assertThat(Resizing.describes(line, stored(job(line("-Dmuster.checkpoint.keep-last=4")))))
        .isFalse();
  }

  @ParameterizedTest
  @ValueSource(strings = {"dp,tp=2", "dp,TP=2", "dp,seq=2", "tensor_parallel_size=2,dp"})
  void givenAStoredRun_whenItsLineIsRepeated_thenItKeepsItsMesh(String mesh) throws Exception {
    var line = line(mesh, 4);
    var run = literal(line);
    var folder = stored(run);

    assertThat(Resizing.describes(job(line), folder)).isTrue();
    assertThat(Resizing.job(folder, line).spec()).isEqualTo(run.spec());
    var recorded = JobIdentity.of(run.spec()).get(MeshSetting.KEY);
    assertThat(MeshSetting.asIn(recorded, job(line)).text()).isEqualTo(run.text());
  }

  @Test
  void givenAStoredRun_whenANodeJoinsWithItsLine_thenItsRanksDivideSamplesAsTheOthers()
      throws Exception {
    var line = line("dp,TP=2", 4);
    var run = literal(line).spec();
    var node = NodeLine.of(job(line).settings(), Set.of(MeshSetting.KEY));

    assertThat(NodeLine.terms(run, 1)).containsAllEntriesOf(node.terms());
    assertThat(node.applyTo(run).worker().environment()).isEqualTo(run.worker().environment());
  }

  @ParameterizedTest
  @ValueSource(strings = {"tp=2", "TP2", "megatron:tp=2"})
  void givenAFilledMesh_whenResumedByItsOwnLine_thenOnlyAnotherMeshIsRefused(String mesh)
      throws Exception {
    var run = job(line(mesh, 4));
    var folder = stored(run);

    for (int workers : new int[] {2, 4, 6}) {
      assertThat(Resizing.describes(job(line(mesh, workers)), folder)).isTrue();
      assertThat(Resizing.job(folder, line(mesh, workers)).spec().worker())
          .isEqualTo(run.spec().worker());
    }
    assertThat(Resizing.describes(job(line("tp=4", 4)), folder)).isFalse();
    assertThatThrownBy(() -> Resizing.job(folder, line("dp,tp=4", 4)))
        .hasMessageContaining("cannot change a resumed run's job");
  }
}
