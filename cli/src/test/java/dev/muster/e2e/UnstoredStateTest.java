package dev.muster.e2e;

import static dev.muster.e2e.MarkedLoop.steps;
import static dev.muster.e2e.MarkedLoop.stop;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.state.storage.SetAside;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A run without {@code --elastic} keeps its state when its location does not take or show it. */
@Timeout(Await.TEST_SECONDS)
@Tag("habits")
class UnstoredStateTest {
  private static final String OFTEN = "-Dmuster.checkpoint.memory-every=10";

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenFullDisk_whenStopped_thenTheSameLineResumesFromTheSnapshot() throws IOException {
    var loop = new MarkedLoop(muster, true, OFTEN);
    Files.createDirectory(loop.place());
    var mount = "mount -t tmpfs -o size=40m none saved && cp -a kept/. saved; exec \"$@\"";
    muster.startThrough("unshare", "--map-root-user", "--mount", "sh", "-c", mount, "sh");
    var run = loop.trainTo(25);
    var inside = Path.of("/proc/" + run.pid() + "/root" + loop.place());
    shell("cp -a %s/. kept; cat /dev/zero >%1$s/other".formatted(inside));
    stop(run);
    long reached = steps(run).getLast() + 1;
    assertThat(run.output()).contains("step " + reached + " is only on this host");

    assertThat(steps(loop.finish())).startsWith(reached);
  }

  @Test
  void givenLocationThatIsReadOnlyAtTheEnd_whenTheLineIsRepeated_thenTheRunHasSucceeded()
      throws IOException {
    var loop = new MarkedLoop(muster, true, OFTEN);
    Files.createDirectory(loop.place());
    var mount = "mount --bind saved saved && exec \"$@\"";
    muster.startThrough("unshare", "--map-root-user", "--mount", "sh", "-c", mount, "sh");
    var run = loop.trainTo(115);
    var remount = "nsenter -t %d -U -m --preserve-credentials mount -o remount,bind,ro %s";
    // A remount fails while a heartbeat is being written.
    shell(
        "for try in 1 2 3 4 5; do %s && break; done"
            .formatted(remount.formatted(run.pid(), loop.place())));
    assertThat(run.awaitExit()).isZero();
    assertThat(run.output()).contains("the end of the run is not recorded");

    assertThat(loop.finish().output()).contains("has already succeeded");
  }

  private void shell(String line) throws IOException {
    new ProcessBuilder("sh", "-c", line)
        .directory(muster.directory().toFile())
        .start()
        .onExit()
        .join();
  }

  @Test
  void givenRunThatFails_whenItIsResumed_thenItsNewestSnapshotIsThere() throws IOException {
    var loop = new MarkedLoop(muster, false, OFTEN, "--max-restarts=0");
    loop.mark("fail-at", 55);
    var failed = loop.start();
    assertThat(failed.awaitExit()).isEqualTo(1);
    assertThat(failed.folder().shared()).doesNotExist();
    assertThat(failed.output()).contains("step 50, from the last snapshot");
    assertThat(loop.stored()).isEqualTo(50);
    loop.mark("fail-at", 1000);
    assertThat(steps(loop.finish())).startsWith(50L);
  }

  @Test
  void givenLocationIsAwayAtTheStopAndTheStart_whenItIsBack_thenNoStepIsLost() throws IOException {
    var loop = new MarkedLoop(muster, true, OFTEN);
    stop(loop.trainTo(20));
    var run = loop.trainTo(45);
    final var away = Files.move(loop.place(), loop.place().resolveSibling("away"));
    final long reached = steps(stop(run)).getLast() + 1;
    Folders.delete(loop.place());

    loop.mark("slow-from", 1000);
    var next = loop.start();
    var advice = "checkpoints rewind";
    next.await(advice, () -> Optional.of(next.output()).filter(all -> all.contains(advice)));
    Files.move(away, loop.place());
    assertThat(next.awaitExit()).as(next.output()).isZero();
    assertThat(steps(next)).startsWith(reached);
  }

  @Test
  void givenUnreadableCheckpoint_whenTrainingPassesIt_thenItIsSetAside() throws IOException {
    var loop = new MarkedLoop(muster, true, OFTEN);
    stop(loop.trainTo(20));
    final long early = loop.stored();
    stop(loop.trainTo(50));
    long late = loop.stored();
    try (var files = Files.list(loop.place().resolve("step-" + late))) {
      var shard = files.filter(file -> file.toString().endsWith(".safetensors")).findAny();
      Files.write(shard.orElseThrow(), new byte[1]);
    }

    var run = stop(loop.trainTo(90));
    assertThat(steps(run)).startsWith(early);
    assertThat(run.output()).contains("are set aside", "muster checkpoints prune");
    assertThat(loop.catalog().listSetAside()).extracting(SetAside::step).contains(late);
  }
}
