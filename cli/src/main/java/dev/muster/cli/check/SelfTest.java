package dev.muster.cli.check;

import dev.muster.cli.check.SelfTestPlan.Part;
import dev.muster.cli.console.Figures;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.RunJson;
import dev.muster.state.storage.DirectIoProbe;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.function.BinaryOperator;
import java.util.function.Consumer;

/**
 * This node's share of {@code muster check --self-test}: one named run for each part, in which all
 * nodes meet. Each node judges its own ranks.
 */
final class SelfTest {
  private static final Duration LIMIT = Duration.ofMinutes(3);
  private static final int REMOVAL_ATTEMPTS = 5;

  /** One line of {@code probes.py}; a higher rate is better. */
  record Probed(Finding finding, double rate) {}

  private final SelfTestPlan plan;
  private final JobPython python;
  private final int ranks;
  private final Consumer<Finding> findings;
  private final StringBuilder output = new StringBuilder();

  SelfTest(SelfTestPlan plan, JobPython python, int gpus, Consumer<Finding> findings) {
    this.plan = plan;
    this.python = python;
    this.ranks = plan.ranks() > 0 ? plan.ranks() : gpus > 0 ? gpus : plan.nodes() > 1 ? 1 : 2;
    this.findings = findings;
  }

  /** Returns what the runs have printed. */
  String run() throws IOException, InterruptedException {
    var begun = new ArrayList<Part>();
    for (var part : plan.parts()) {
      if (part != Part.PROBES && ranks * plan.nodes() < 2) {
        findings.accept(Finding.warn(part.subject(), "not tried, because it needs two ranks"));
        continue;
      }
      begun.add(part);
      if (!tried(part)) {
        break;
      }
    }
    if (plan.isFirstNode()) {
      remove(begun);
    }
    return output.toString();
  }

  /** Returns false if no rank got as far as the script, as will happen in each further run. */
  private boolean tried(Part part) throws IOException, InterruptedException {
    try (var scratch = ScratchRun.create()) {
      var command = scratch.onNodes(words(part, scratch.root()), python);
      var ran = Invocation.of(command.directory(scratch.root().toFile()), LIMIT);
      output.append("### %s%n%s%n".formatted(part.word(), ran.output()));
      if (part == Part.PROBES) {
        probed(scratch).forEach(findings);
        findings.accept(directIo());
      }
      if (ran.failure().isPresent()) {
        findings.accept(failed(part, ran));
        return !scratch.files("(probes|steps)-.*").isEmpty();
      }
      if (part != Part.PROBES) {
        findings.accept(judged(part, scratch));
      }
      if (part == Part.ROLLBACK && plan.nodes() > 1) {
        copies(scratch);
      }
      return true;
    }
  }

  /** The script's line is the same on all nodes, so it names no folder. */
  private List<String> words(Part part, Path scratch) throws IOException {
    var name = part == Part.PROBES ? "probes.py" : "kills.py";
    final var source = JobPython.client().resolve("muster/_preflight").resolve(name);
    var words = new ArrayList<>(plan.flags());
    words.add("--name=" + plan.name() + "-" + part.word());
    words.addAll(List.of("--checkpoints=" + plan.placeOf(part), "--nnodes=" + plan.nodes()));
    words.addAll(List.of("--nproc-per-node=" + ranks, "--elastic=" + part.isElastic()));
    words.add("--node-trials=" + (part == Part.PROBES));
    words.addAll(List.of("-Dmuster.checkpoint.memory-every=2", "-Dmuster.checkpoint.copy=1s"));
    Files.copy(source, scratch.resolve(name));
    words.addAll(List.of(name, part.word()));
    return words;
  }

  private static Finding failed(Part part, Invocation ran) {
    var cause =
        ran.output()
            .lines()
            .filter(line -> line.matches("(failed|muster: |waiting for ).*"))
            .reduce((_, later) -> later)
            .orElse(ran.lastLine());
    return Finding.fail(
        part.subject(),
        "the run %s (%s); the report has its output".formatted(ran.failure().orElseThrow(), cause));
  }

  /** Returns for each probe the finding of the rank that has failed, or else of the slowest. */
  private static List<Finding> probed(ScratchRun scratch) throws IOException {
    var order =
        Comparator.comparing((Probed each) -> each.finding().verdict() == Finding.Verdict.OK)
            .thenComparingDouble(Probed::rate);
    var worst = new LinkedHashMap<String, Probed>();
    for (var file : scratch.files("probes-.*")) {
      for (var line : Files.readAllLines(file)) {
        var probed = RunJson.value(line.getBytes(StandardCharsets.UTF_8), Probed.class);
        worst.merge(probed.finding().subject(), probed, BinaryOperator.minBy(order));
      }
    }
    return worst.values().stream().map(Probed::finding).toList();
  }

  private Finding directIo() {
    var subject = "direct I/O";
    if (Storages.remote(plan.place())) {
      return Finding.ok(subject, "not needed for a bucket");
    }
    try {
      return DirectIoProbe.in(Path.of(plan.place()))
          .map(rates ->
              Figures.format(
                  "one thread writes %.2f GB/s and reads %.2f GB/s in %s",
                  rates.write() / 1e9, rates.read() / 1e9, plan.place()))
          .map(text -> Finding.ok(subject, text))
          .orElse(
              Finding.warn(
                  subject,
                  "not available in %s, so checkpoints pass through the page cache and take host"
                          .formatted(plan.place())
                      + " memory"));
    } catch (IOException e) {
      return Finding.fail(subject, "%s: %s; choose other storage".formatted(plan.place(), e));
    }
  }

  private static Finding judged(Part part, ScratchRun scratch) throws IOException {
    var steps = new HashMap<Integer, List<LevelVerdict.Step>>();
    for (var file : scratch.files("steps-\\d+.log")) {
      steps.put(
          Integer.valueOf(file.getFileName().toString().replaceAll("\\D", "")),
          Files.readAllLines(file).stream().map(LevelVerdict.Step::of).toList());
    }
    return steps.isEmpty()
        ? Finding.fail(part.subject(), "no rank has trained on this node; give a new --name")
        : LevelVerdict.of(part.subject(), part.isElastic(), steps);
  }

  /** Only a node with a master has the events. */
  private void copies(ScratchRun scratch) throws IOException {
    var events = new ArrayList<Event>();
    for (var file : scratch.files("events.jsonl")) {
      for (var line : Files.readAllLines(file)) {
        events.add(RunJson.value(line.getBytes(StandardCharsets.UTF_8), Event.class));
      }
    }
    var copied = texts(events, "copies.complete");
    if (!copied.isEmpty()) {
      var ways = texts(events, "transport.chosen").stream().limit(1).map("; "::concat).toList();
      findings.accept(Finding.ok("copies", copied.getLast() + String.join("", ways)));
    } else if (!events.isEmpty()) {
      findings.accept(
          Finding.fail(
              "copies", "no snapshot has reached another node; open the ports between the nodes"));
    }
  }

  private static List<String> texts(List<Event> events, String topic) {
    return events.stream().filter(event -> event.topic().equals(topic)).map(Event::text).toList();
  }

  /** The command refuses while another node is still in the run, and takes a second to refuse. */
  private void remove(List<Part> parts) throws IOException, InterruptedException {
    try (var scratch = ScratchRun.create()) {
      for (var part : parts) {
        var line =
            scratch.muster(
                List.of("checkpoints", "prune", "--all", "--yes", plan.placeOf(part)), python);
        var ran = Invocation.of(line, LIMIT);
        for (int tries = 1; tries < REMOVAL_ATTEMPTS && ran.failure().isPresent(); tries++) {
          ran = Invocation.of(line, LIMIT);
        }
        if (ran.failure().isPresent()) {
          var text = "delete %s, which is left: %s".formatted(plan.folder(), ran.lastLine());
          findings.accept(Finding.warn("clean-up", text));
          return;
        }
      }
    }
    if (!Storages.remote(plan.place())) {
      ScratchRun.delete(Path.of(plan.folder()));
    }
  }
}
