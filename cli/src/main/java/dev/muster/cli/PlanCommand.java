package dev.muster.cli;

import dev.muster.cli.plan.BuiltInModel;
import dev.muster.cli.plan.FineTuneReport;
import dev.muster.cli.plan.Measurement;
import dev.muster.cli.plan.ModelArgument;
import dev.muster.cli.plan.ObservedFailureRate;
import dev.muster.cli.plan.PlanMesh;
import dev.muster.cli.plan.PlanTable;
import dev.muster.cli.plan.PredictionError;
import dev.muster.cli.plan.Sizes;
import dev.muster.cli.plan.WhatIf;
import dev.muster.cli.process.RunsDirectory;
import dev.muster.planner.Cluster;
import dev.muster.planner.FailureForecast;
import dev.muster.planner.Layout;
import dev.muster.planner.MeasuredCluster;
import dev.muster.planner.Offload.Kept;
import dev.muster.planner.ParallelDegrees;
import dev.muster.planner.Search;
import dev.muster.planner.TransformerSpec;
import dev.muster.planner.finetune.FineTune;
import dev.muster.protocol.job.ShellLine;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.topology.Mesh;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.function.Predicate;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code muster plan}. */
@Command(
    name = "plan",
    description = {
      "Predict which layouts of a model fit, and how fast they train.",
      "With --lora, --qlora or --finetune: answers whether a fine-tune fits in memory.",
      "With SCRIPT: runs a few steps on this machine and plans for the script's"
          + " model. The script really runs, so it may write files.",
      "With --run: predicts how a change would affect a run's step time."
    },
    footer = {
      "",
      "Each prediction comes with its measured error, if any. See docs/guides/planner.md.",
      "",
      "Examples:",
      "  muster plan --model llama3-8b --gpus 1xRTX4090 --lora 16 --seq 4k",
      "  muster plan --model llama3-70b --gpus 64xH100 --batch 1024",
      "  muster plan --model my-model/config.json --gpus 8xA100 --batch 256 --seq 4096",
      "  muster plan train.py --lr 0.1                # on this machine; or --gpus 8xA100 before"
          + " it",
      "  muster plan --measure                        # writes cluster.conf",
      "  muster plan --model gpt2-small --cluster cluster.conf",
      "  muster plan --run latest --without n3        # or --gpus 128, --interconnect 2x"
    })
final class PlanCommand implements Callable<Integer> {
  private static final double DISTURBED_SLOWDOWN = 1.5; // idle cores are not this uneven
  private static final int LAYOUTS_SHOWN = 10;

  private static final int BATCH = 1024;
  private static final int SEQUENCE = 8192;
  private static final int FINE_TUNE_SEQUENCE = 2048;
  private static final double BUSY_SLOWDOWN = 1.5;

  @Mixin private HelpOption help;
  @Mixin private ClusterFlags cluster = new ClusterFlags();
  @Mixin private ProgramFlags program = new ProgramFlags();
  @Mixin private RecipeFlags recipe = new RecipeFlags();
  @Spec private CommandSpec spec;

  @Option(
      names = "--model",
      paramLabel = "NAME|FILE",
      description =
          "A known model such as llama3-70b, a Hugging Face config.json, or shipped"
              + " for the built-in GPT.")
  private String model;

  @Option(
      names = "--batch",
      paramLabel = "N",
      description =
          "Global batch size in sequences, or in tokens as in 4M. Default: 1024, or the batch size"
              + " of SCRIPT or the built-in model; for a fine-tune, one micro-batch per GPU.")
  private String batch;

  @Option(
      names = "--seq",
      paramLabel = "N",
      description =
          "Sequence length, such as 4096 or 4k. Default: 8192, for a fine-tune 2048, and at most"
              + " the model's maximum.")
  private String sequence;

  @Option(
      names = "--mesh",
      paramLabel = "AXES",
      description = "Plan only this layout, such as dp,tp=8. Default: show the best layouts.")
  private String mesh;

  @Option(
      names = "--measure",
      description =
          "Benchmark this machine with PyTorch and write a file for --cluster. With"
              + " --model shipped, uses the built-in trainers' libraries.")
  private boolean measure;

  @Option(
      names = "--to",
      paramLabel = "FILE",
      description = "Output file for --measure. Default: cluster.conf.")
  private Path to = Path.of("cluster.conf");

  @Option(
      names = "--for",
      paramLabel = "SECONDS",
      description = "How long to measure the steps of SCRIPT. Default: 5.")
  private double seconds = 5;

  @Option(
      names = "--failures",
      paramLabel = "N",
      description =
          "Failures per 1,000 GPU-days; each takes down the GPU's node. Default: 0.47,"
              + " as in the training of Llama 3.")
  private double failures = 1000 * FailureForecast.FAILURES_PER_GPU_DAY;

  @Option(
      names = "--failures-of",
      split = ",",
      paramLabel = "RUN",
      description = "Use the failure rate observed in these runs instead of --failures.")
  private List<String> failuresOf = List.of();

  @Option(
      names = "--run",
      paramLabel = "RUN",
      description = "Id or folder of a running or finished run, or latest for the newest.")
  private String run;

  @Option(
      names = "--without",
      paramLabel = "NODE",
      description = "With --run: predict the run without this node.")
  private String without;

  @Option(
      names = "--interconnect",
      paramLabel = "TIMES",
      description =
          "With --run: predict the run with communication this many times as fast,"
              + " such as 2x.")
  private String interconnect;

  @Parameters(
      arity = "0..*",
      paramLabel = "SCRIPT",
      description = "A PyTorch training script and its arguments.")
  private List<String> script = List.of();

  @Override
  public Integer call() throws IOException, InterruptedException {
    if (!(failures > 0) || Double.isInfinite(failures)) {
      throw UserError.usage("expected a number above 0: --failures " + failures);
    }
    if (program.given() && (run != null || measure || !script.isEmpty())) {
      throw UserError.usage(
          "--framework, --schedule, --chunks, --recompute, --unfused, --no-overlap and --timed are"
              + " for --model: a script or a run is measured as it is");
    }
    if (recipe.given() && (model == null || run != null || measure || !script.isEmpty())) {
      throw UserError.usage(
          "the flags for fine-tunes, precision, optimizer, sharding and micro-batch need --model,"
              + " and no script, --run or --measure");
    }
    try {
      if (run != null) {
        new WhatIf(without, cluster.ranks(), faster()).lines(folder(run)).forEach(this::say);
      } else if (without != null || interconnect != null) {
        throw UserError.usage("--without and --interconnect apply to a run: specify it with --run");
      } else if (measure) {
        measure();
      } else if (!script.isEmpty()) {
        planScript();
      } else if (model == null && program.hasTimed()) {
        var on = cluster.on();
        PlanTable.trial(
                program.timed(Optional.empty(), on, program.software(on, Optional.empty(), null)),
                on.of())
            .forEach(this::say);
      } else if (recipe.asksFit()) {
        return planFineTune();
      } else {
        planModel();
      }
      return ExitCodes.SUCCESS;
    } catch (IllegalArgumentException e) {
      throw UserError.usage(e.getMessage());
    }
  }

  private static RunFolder folder(String run) {
    try {
      return RunsDirectory.standard().findWithHistory(run.equals("latest") ? null : run);
    } catch (IOException e) {
      throw UserError.failed("cannot read the run: run=" + run + " cause=" + e.getMessage());
    }
  }

  private double faster() {
    if (interconnect == null) {
      return 1;
    }
    try {
      double times = Double.parseDouble(interconnect.replaceFirst("[x×]$", ""));
      if (times > 0) {
        return times;
      }
    } catch (NumberFormatException e) {
      // reported below
    }
    throw UserError.usage("expected a factor, such as 2x: --interconnect " + interconnect);
  }

  private void measure() throws IOException, InterruptedException {
    if (Files.exists(to)) {
      throw UserError.usage(to + " exists; remove it, or name another file with --to");
    }
    var found = measured();
    Files.writeString(
        to,
        "# Measured by muster plan --measure: achieved rates, not data sheet peaks.\n"
            + found.text());
    say(
        "written to %s; %s plans with it"
            .formatted(
                to,
                ShellLine.muster(
                    "plan", "--model", shipped() ? model : "gpt2-small", "--cluster", to)));
  }

  private MeasuredCluster measured() throws IOException, InterruptedException {
    say("measuring this machine ...");
    var found = shipped() ? Measurement.shipped() : measurement().machine();
    var card = found.card();
    say(
        String.format(
            Locale.ROOT,
            "%d × %s: each %.3g GFLOP/s in matmuls, %.3g GB/s in memory, %.3g GB/s to"
                + " the others",
            card.gpusPerNode(),
            card.gpu(),
            card.operations() / 1e9,
            card.memoryRate() / 1e9,
            card.nodeRate() / 1e9));
    if (found.waiting() > DISTURBED_SLOWDOWN) {
      say(
          String.format(
              Locale.ROOT,
              "a step that waits for the slowest rank takes %.1f times as long as one"
                  + " alone: other programs are using these cores; stop them for a more accurate"
                  + " plan",
              found.waiting()));
    }
    return found;
  }

  private boolean shipped() {
    return BuiltInModel.NAME.equals(model);
  }

  private static Measurement measurement() {
    return new Measurement(System.getenv(), System.getProperty("muster.home"));
  }

  private void planScript() throws IOException, InterruptedException {
    if (model != null || mesh != null || sequence != null) {
      throw UserError.usage(
          "--model, --mesh and --seq cannot be used with a script, which defines its"
              + " own model");
    }
    var named = cluster.measured();
    var here = named.isPresent() ? named.get() : measured();
    final var on = cluster.given() ? cluster.on() : Cluster.of(here.card().gpusPerNode(), here);
    say("measuring steps of %s ...".formatted(script.getFirst()));
    var found = measurement().script(script, seconds);
    say(
        String.format(
            Locale.ROOT,
            "%d steps of %d samples by one rank: %.3g ms each, %.3g ms of it updating weights",
            found.steps(),
            found.samples(),
            1e3 * found.stepSeconds(),
            1e3 * found.updateSeconds()));
    if (!found.gpu() && found.stepSeconds() > BUSY_SLOWDOWN * found.workedSeconds()) {
      say(
          String.format(
              Locale.ROOT,
              "only %.3g ms of that is CPU time: the machine is busy, or the script waits"
                  + " for its data",
              1e3 * found.workedSeconds()));
    }
    say("");
    int samples = batch == null ? found.samples() : Sizes.batch(batch, 0, this::note);
    var plan = found.plan(here, on, samples, LAYOUTS_SHOWN);
    if (plan.best().isEmpty()) {
      throw UserError.failed(
          "%s does not fit on %s, or its %d samples do not divide"
              .formatted(plan.name(), cluster.text(on), samples));
    }
    PlanTable.lines(plan, List.of(plan.best().getFirst().memory()), failuresPerGpuDay())
        .forEach(this::say);
    say(PredictionError.OF_SCRIPT);
  }

  private int planFineTune() throws IOException {
    var on = cluster.on();
    if (on.kind().processor()) {
      throw UserError.usage("fine-tunes are planned for GPUs, not for " + on);
    }
    if (program.concernsTime()) {
      throw UserError.usage(
          "a fine-tune's plan is of memory only: leave out --framework, --schedule, --chunks,"
              + " --no-overlap and --timed");
    }
    var method = recipe.method(on.kind(), program.software(on).fusedAttention());
    var card = sized(model(), FINE_TUNE_SEQUENCE);
    var settings =
        new FineTune.Settings(
            mesh == null ? recipe.zero() : recipe.zero(axes(on).axes()),
            program.checkpointing(),
            recipe.microBatch(),
            batch == null ? null : Sizes.batch(batch, card.sequence(), this::note));
    var tune = new FineTune(card, method, on.kind(), on.gpus(), settings);
    var answer = tune.answer();
    new FineTuneReport(tune, answer).lines().forEach(this::say);
    return tune.fits(answer) ? ExitCodes.SUCCESS : ExitCodes.FAILED;
  }

  /** Returns the model with the sequence length of {@code --seq}, or else at most the usual one. */
  private TransformerSpec sized(TransformerSpec card, int usual) {
    if (sequence != null) {
      return card.over(Sizes.sequence(sequence));
    }
    if (card.sequence() <= usual) {
      return card;
    }
    note(
        "planning sequences of %d tokens, not the model's %d; set the length with --seq"
            .formatted(usual, card.sequence()));
    return card.over(usual);
  }

  private PlanMesh axes(Cluster on) {
    var typed = Mesh.typed(mesh);
    typed.unknownAxes().forEach(axis -> note("the axis " + axis + " counts as data parallelism"));
    return PlanMesh.of(typed, on.gpus());
  }

  private void note(String text) {
    spec.commandLine().getErr().printf("note: %s%n", text).flush();
  }

  private void planModel() throws IOException {
    if (model == null) {
      throw UserError.usage(
          "nothing to plan: name a model with --model, a script, a run with --run, or --measure");
    }
    var card = sized(model(), SEQUENCE);
    var on = cluster.on();
    int usual = shipped() ? BuiltInModel.of(Map.of()).batch() : BATCH;
    var named = Optional.ofNullable(mesh).map(_ -> axes(on));
    var software = program.software(on, named, recipe.zero()).with(recipe.recipe(on.kind()));
    var efficiency = on.of();
    if (program.hasTimed()) {
      var timed = program.timed(Optional.of(card), on, software);
      PlanTable.trial(timed, efficiency).forEach(this::say);
      say("");
      efficiency = timed.teach(efficiency);
    }
    var search =
        new Search(
            card,
            on.kind(),
            on.gpus(),
            batch == null ? usual : Sizes.batch(batch, card.sequence(), this::note),
            software,
            efficiency,
            Kept.NOTHING);
    var cuts =
        named
            .map(axes -> List.of(axes.cut(card, on.gpus(), search.batch())))
            .orElseGet(() -> cuts(search));
    int experts = named.map(PlanMesh::experts).orElse(0);
    boolean fsdp = recipe.zero() == null && named.filter(PlanMesh::shardsWeights).isPresent();
    Predicate<Layout> wanted =
        layout ->
            program.allows(layout)
                && recipe.allows(layout)
                && (!fsdp || layout.zero() == 3)
                && (experts == 0 || layout.experts() == experts);
    if (!search.offers(cuts, wanted)) {
      throw UserError.usage(
          ("no layout of %d layers and a batch of %d on %s agrees with all flags: the micro-batch"
                  + " must divide a replica's share of the batch; ZeRO needs several replicas;"
                  + " chunks need a pipeline, must divide a stage's layers, and need a number of"
                  + " micro-batches that the stages divide")
              .formatted(card.layers(), search.batch(), cluster.text(on)));
    }
    for (var offloaded : on.kind().processor() ? List.of(Kept.NOTHING) : List.of(Kept.values())) {
      var best = search.with(offloaded).best(LAYOUTS_SHOWN, cuts, wanted);
      if (!best.isEmpty()) {
        if (offloaded != Kept.NOTHING) {
          say(
              "GPU memory is too small (%s), so states are offloaded to host memory."
                  .formatted(nearest(search)));
        }
        var first = best.getFirst().layout();
        PlanTable.lines(search.plan(best), search.stages(first), failuresPerGpuDay())
            .forEach(this::say);
        program.assumptions(card, on, software).forEach(this::say);
        recipe.remarks(on).forEach(this::say);
        say("");
        PredictionError.ofStepTime(search, first, program.hasTimed()).forEach(this::say);
        return;
      }
    }
    throw UserError.failed(
        "%s does not fit on %s with a batch of %d; %s%s"
            .formatted(
                card.name(),
                cluster.text(on),
                search.batch(),
                nearest(search),
                RecipeFlags.fineTuneHint(on).map(hint -> ". " + hint).orElse("")));
  }

  private double failuresPerGpuDay() throws IOException {
    if (failuresOf.isEmpty()) {
      return failures / 1000;
    }
    var seen = ObservedFailureRate.of(failuresOf.stream().map(PlanCommand::folder).toList());
    say(seen.words());
    return seen.perGpuDay();
  }

  private void say(String line) {
    spec.commandLine().getOut().println(line);
    spec.commandLine().getOut().flush();
  }

  /** Returns all degrees that the model allows; the batch must divide in at least one of them. */
  private static List<ParallelDegrees> cuts(Search search) {
    var cuts = search.cuts();
    if (cuts.stream().noneMatch(cut -> search.batch() % cut.data() == 0)) {
      int copies = Collections.min(cuts, Comparator.comparingInt(ParallelDegrees::data)).data();
      throw UserError.failed(
          ("%d heads and %d layers on %d GPUs need at least %d replicas, among which a"
                  + " batch of %d does not divide; use --batch %d, or fewer GPUs")
              .formatted(
                  search.model().heads(),
                  search.model().layers(),
                  search.gpus(),
                  copies,
                  search.batch(),
                  Math.ceilDiv(search.batch(), copies) * copies));
    }
    return cuts;
  }

  private TransformerSpec model() {
    if (shipped()) {
      return BuiltInModel.of(Map.of()).card();
    }
    return ModelArgument.standard().read(model, this::note);
  }

  /** Describes the nearest layout or number of GPUs that fits without offloading. */
  private static String nearest(Search search) {
    var other = search.best(1);
    if (!other.isEmpty()) {
      return "nearest that does: " + other.getFirst().layout();
    }
    var more = search.nearest();
    return more.isPresent()
        ? "nearest that does: %dx%s".formatted(more.getAsInt(), search.cluster().gpu())
        : "no number of these GPUs would do; heads and layers divide badly, or the batch is too"
            + " small";
  }
}
