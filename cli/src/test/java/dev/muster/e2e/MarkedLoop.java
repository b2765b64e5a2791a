package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.RunFolder;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.PosixStorage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/** Starts of one run of {@code loop_with_marks.py}, whose checkpoints are in {@code saved}. */
final class MarkedLoop {
  private static final Pattern STEP = Pattern.compile("trains after step ([0-9]+)\\.");

  private final MusterRuns muster;
  private final boolean named;
  private final List<String> flags;
  private final String name = ProcessTable.unique("loop");

  MarkedLoop(MusterRuns muster, boolean named, String... flags) {
    this.muster = muster;
    this.named = named;
    this.flags = List.of(flags);
    muster.environment("PYTHON_EXEC", Torch.current());
  }

  Path home() {
    return muster.directory().resolve("runs").resolve(name);
  }

  Path place() {
    return muster.directory().resolve("saved");
  }

  Catalog catalog() {
    return new Catalog(new PosixStorage(place()));
  }

  /** Returns the step of the newest checkpoint. */
  long stored() throws IOException {
    return catalog().outlines(1, -1).readable().getFirst().step();
  }

  private RunFolder folder() {
    return named
        ? new RunPointer(name, "").nodeFolder(home(), new NodeId("n0"))
        : new RunFolder(home());
  }

  void mark(String file, long step) throws IOException {
    var link = muster.directory().resolve(file);
    Files.deleteIfExists(link);
    Files.createSymbolicLink(link, Path.of("" + step));
  }

  MusterProcess start(String... arguments) {
    var line = new ArrayList<>(List.of("run", "--checkpoints=saved", "--nproc-per-node=2"));
    line.addAll(
        named
            ? List.of("--name", name, "--nnodes=1", "--node-rank=0")
            : List.of("--run-dir=" + home()));
    line.addAll(flags);
    line.add(Torch.script("loop_with_marks.py").toString());
    line.addAll(List.of(arguments));
    return muster.command(folder(), line.toArray(String[]::new));
  }

  /** Starts the run, which is slow from this step on, and waits for that step. */
  MusterProcess trainTo(long step, String... arguments) throws IOException {
    mark("slow-from", step);
    var run = start(arguments);
    var text = "trains after step " + step + ".";
    run.await(text, () -> Optional.of(run.output()).filter(all -> all.contains(text)));
    return run;
  }

  /** Runs to the end. */
  MusterProcess finish(String... arguments) throws IOException {
    mark("slow-from", 1000);
    var run = start(arguments);
    assertThat(run.awaitExit()).as(run.output()).isZero();
    return run;
  }

  MusterProcess checkpoints(String command, String... arguments) {
    var line = new ArrayList<>(List.of("checkpoints", command, name));
    line.addAll(List.of(arguments));
    var process = muster.command(folder(), line.toArray(String[]::new));
    process.awaitExit();
    return process;
  }

  static MusterProcess stop(MusterProcess run) {
    ProcessTable.signal(run.pid(), "TERM");
    assertThat(run.awaitExit()).as(run.output()).isEqualTo(143);
    return run;
  }

  /** Returns the steps after which a start has trained. */
  static List<Long> steps(MusterProcess run) {
    return STEP.matcher(run.output()).results().map(at -> Long.valueOf(at.group(1))).toList();
  }

  static String weights(MusterProcess run) {
    return run.output()
        .lines()
        .filter(line -> line.contains("weights 0x") || line.contains("weights -0x"))
        .findAny()
        .orElseThrow();
  }
}
