package dev.muster.e2e;

import dev.muster.cli.process.Programs;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.GroupFormed;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;

/**
 * What one real run shows of the support table.
 *
 * @param python the interpreter of its ranks
 * @param arguments its command line
 * @param source the text of its script
 */
public record RunEvidence(
    String python, String arguments, String source, String output, List<Event> events) {
  private static final Pattern ON_GPUS =
      Pattern.compile("(?m)^devices +(?!CPU)\\S|device: Emulated GPU");
  private static final Pattern OWN_CHECKPOINT =
      Pattern.compile("muster: loading \\S+ from memory|training resumes after step [1-9]");

  /** For words of a row, what its command line ({@code $ …}) or its script must contain. */
  private static final Map<String, String> MARKS =
      Map.ofEntries(
          Map.entry("Trainer", "import .*\\bTrainer\\b|transformers\\.Trainer"),
          Map.entry("TRL SFT", "SFTTrainer"),
          Map.entry("TRL DPO", "DPOTrainer"),
          Map.entry("TRL GRPO", "GRPOTrainer"),
          Map.entry("Lightning", "LightningModule"),
          Map.entry("Accelerate loop", "Accelerator\\("),
          Map.entry("Fabric loop", "Fabric\\("),
          Map.entry("muster.elastic", "muster\\.elastic"),
          Map.entry("muster.deepspeed", "muster\\.deepspeed"),
          Map.entry("muster.resumable", "from muster import resumable"),
          Map.entry("Megatron-LM", "from megatron\\.training import"),
          Map.entry("Megatron Bridge", "from megatron\\.bridge\\.training\\.pretrain import"),
          Map.entry(
              "distributed optimizer",
              "^\\$ .*--use-distributed-optimizer|use_distributed_optimizer=True"),
          Map.entry("experts", "^\\$ .*--expert-model-parallel-size"),
          Map.entry("TP", "^\\$ .*([ _]tp\\b|--tensor-model-parallel-size)"),
          Map.entry("PP", "^\\$ .*(_pp\\b|--pipeline-model-parallel-size)"),
          Map.entry("shards itself", "^\\$ .*\\.py \\w+ own"),
          Map.entry("Megatron Core", "megatron\\.core"),
          Map.entry("torchtitan", "^\\$ .*-m torchtitan"),
          Map.entry("Unchanged PyTorch loop", "\\A(?![\\s\\S]*muster\\.(elastic|deepspeed))"),
          Map.entry("Java trainer", "\\A(?!.*\\.py\\b)"),
          Map.entry("‡", "^\\$ .*--background-saves"),
          Map.entry("FSDP1", "^\\$ .*(fsdp1|lightning\\.py full)"),
          Map.entry("FSDP2", "^\\$ .*(fsdp|--no-replicas|torchtitan)"),
          Map.entry("HSDP", "^\\$ .*hsdp"),
          Map.entry("ZeRO 1", "^\\$ .*zero1"),
          Map.entry("ZeRO 2", "^\\$ .*zero2|\"stage\": 2"),
          Map.entry("ZeRO 3", "^\\$ .*zero3"),
          Map.entry("offload", "^\\$ .*offload"),
          Map.entry("Colossal-AI", "from colossalai\\.booster import"),
          Map.entry("Gemini", "^\\$ .*gemini"),
          Map.entry("QLoRA", "^\\$ .*qlora"),
          Map.entry("with LoRA", "LoraConfig"),
          Map.entry("torch_compile", "^\\$ .*compiled"),
          Map.entry("pipeline", "^\\$ .*(pipeline|--tp|--pp)"),
          Map.entry("tensor parallelism", "initialize_model_parallel"));

  /** Returns whether this run shows the claim. */
  public boolean shows(SupportTable.Claim claim) {
    if (!isOf(claim.setup())) {
      return false;
    }
    boolean onGpus = ON_GPUS.matcher(output).find();
    return switch (claim.column()) {
      case CPU -> !onGpus && outcomes().contains(claim.value());
      case GPU -> onGpus && outcomes().contains(claim.value());
      case SHRINK -> outcomes().contains("shrink");
      case GROW -> outcomes().contains("grow");
      case VERSION -> hasVersion(claim.value().split(" "));
    };
  }

  /** A row of which no word has a mark is shown by no run. */
  private boolean isOf(String setup) {
    var text = "$ " + arguments + "\n" + source;
    var marks = MARKS.keySet().stream().filter(setup::contains).map(MARKS::get).toList();
    return !marks.isEmpty()
        && marks.stream().allMatch(mark -> Pattern.compile("(?m)" + mark).matcher(text).find());
  }

  /** Only {@code .ci/run} promises the pinned libraries, and not in the part {@code newest}. */
  private boolean hasVersion(String[] nameAndVersion) {
    if (!System.getenv().getOrDefault("PYTHON_EXEC", "").contains("/muster-ci/pytorch/")) {
      return true;
    }
    var ask = "import importlib.metadata as m, sys; print(m.version(sys.argv[1]))";
    return Programs.output(List.of(python, "-c", ask, nameAndVersion[0]), Await.LONG)
        .filter(version -> version.startsWith(nameAndVersion[1] + "."))
        .isPresent();
  }

  /**
   * Returns the levels of its recoveries, and "shrink" or "grow" if the run did so and kept its
   * state. Only groups that train count: any other group may have a rank that is about to end with
   * its former group.
   */
  private Set<String> outcomes() {
    var outcomes = new TreeSet<String>();
    List<?> before = List.of();
    Event formed = null;
    boolean hasFailed = false;
    for (var event : events) {
      hasFailed |= event.topic().matches("worker\\.(exited|hung)");
      if (event.topic().equals("generation.formed")) {
        formed = event;
      } else if (formed != null && "training".equals(event.fields().get("doing"))) {
        var members = (List<?>) formed.fields().get("members");
        var level = level(formed, !Collections.disjoint(before, members));
        if (!before.isEmpty() && !level.isEmpty() && members.size() != before.size()) {
          outcomes.add(members.size() < before.size() ? "shrink" : "grow");
        } else if (hasFailed && !level.isEmpty()) {
          outcomes.add(level);
        }
        before = members;
        formed = null;
        hasFailed = false;
      }
    }
    return outcomes;
  }

  /** Returns how a new group has got its state; empty if it starts over. */
  private String level(Event formed, boolean keepsProcesses) {
    var group = GroupFormed.in(formed).filter(each -> each.startStep() > 0);
    if (group.isPresent() && keepsProcesses) {
      return group.get().source().isEmpty() ? "in place" : "in place, rollback";
    }
    if (group.filter(each -> each.source().equals("memory")).isPresent()
        || output.contains("resumed from the snapshot of step")) {
      return "from memory";
    }
    return OWN_CHECKPOINT.matcher(output).find() ? "own checkpoint" : "";
  }

  @Override
  public String toString() {
    return "`%s` with %s shows %s".formatted(arguments, python, outcomes());
  }
}
