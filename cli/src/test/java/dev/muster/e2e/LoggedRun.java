package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.attach.ConsoleClient;
import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.master.console.ConsoleAddress;
import dev.muster.master.console.RunView;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.Condition;
import dev.muster.protocol.run.ConsoleFile;
import dev.muster.protocol.run.RunFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/** A named run of {@code logs_its_steps.py} on two ranks, over all of its commands. */
final class LoggedRun {
  enum Level {
    IN_PLACE,
    FROM_MEMORY,
    OWN_CHECKPOINT
  }

  /** A line of the script's log. */
  record Step(long number, double seconds) {}

  private final MusterRuns muster;
  private final Level level;
  private final int steps;
  private final String name = ProcessTable.unique("logged");
  private String runs = "runs";
  private MusterProcess command;

  LoggedRun(MusterRuns muster, Level level, int steps) {
    this.muster = muster;
    this.level = level;
    this.steps = steps;
    muster.environment("PYTHON_EXEC", Torch.current());
  }

  Path file(String path) {
    return muster.directory().resolve(path);
  }

  Path home() {
    return file(runs).resolve(name);
  }

  /** The next command sees only the checkpoint location, as on a node with an empty disk. */
  void loseRunFolder() {
    runs += "-next";
  }

  MusterProcess start() {
    var line =
        "run --name %s --run-dir %s --checkpoints saved --node-rank 0 --nnodes 1 --nproc-per-node 2"
            .formatted(name, home());
    var words = new ArrayList<>(List.of(line.split(" ")));
    words.addAll(List.of("--max-restarts=3", "--elastic=" + (level == Level.IN_PLACE)));
    words.add("" + Torch.script("logs_its_steps.py"));
    words.addAll(List.of(level.name().toLowerCase(Locale.ROOT), "" + steps));
    var folder = new RunPointer(name, "").nodeFolder(home(), new NodeId("n0"));
    command = muster.command(folder, words.toArray(String[]::new));
    return command;
  }

  MusterProcess command() {
    return command;
  }

  List<Step> logged() throws IOException {
    var log = file("steps.log");
    var text = Files.exists(log) ? Files.readString(log) : "";
    return text.substring(0, text.lastIndexOf('\n') + 1)
        .lines()
        .map(line -> line.split(" "))
        .map(at -> new Step(Long.parseLong(at[0]), Double.valueOf(at[1])))
        .toList();
  }

  void awaitLogged(long step) {
    command.await(
        "step " + step + " in the script's log",
        () -> logged().stream().filter(each -> each.number() == step).findAny());
  }

  ConsoleFile console() {
    return command.await(
        "the console", () -> RunFiles.read(command.folder().console(), ConsoleFile.class));
  }

  RunView view() throws IOException {
    return new ConsoleClient(ConsoleAddress.local(console())).view();
  }

  RunView await(Condition condition) {
    return command.await(
        "the condition " + condition,
        () -> Optional.of(view()).filter(it -> it.job().standing().condition() == condition));
  }

  void order(String act) throws IOException {
    var answer = new ConsoleClient(ConsoleAddress.local(console())).order(act, "");
    assertThat(answer.accepted()).as(answer.message()).isTrue();
  }
}
