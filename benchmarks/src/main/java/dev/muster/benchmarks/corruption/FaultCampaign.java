package dev.muster.benchmarks.corruption;

import dev.muster.benchmarks.corruption.Fault.Kind;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;

/** Injects faults into runs of {@code faults.py}, and reports Muster's response to each. */
public final class FaultCampaign {
  private final ScriptRuns runs;
  private final List<String> flags;
  private final Consumer<String> say;
  private final List<String> remarks = new ArrayList<>();
  private UnaryOperator<Fault> change = fault -> fault;

  /** Prepares one campaign, whose runs get these flags of {@code muster run}. */
  public FaultCampaign(ScriptRuns runs, List<String> flags, Consumer<String> say) {
    this.runs = runs;
    this.flags = flags;
    this.say = say;
  }

  /** Changes each fault before it is injected. */
  public FaultCampaign changing(UnaryOperator<Fault> change) {
    this.change = change;
    return this;
  }

  /**
   * Divides the faults among the setups, and injects them in as few runs as possible.
   *
   * @return whether all faults were injected, and Muster kept its promises
   */
  public boolean run(int count, List<Kind> kinds, List<Setup> setups, Random random)
      throws IOException, InterruptedException {
    say.accept(VerdictTable.head());
    var all = new ArrayList<Verdict>();
    int weights = setups.stream().mapToInt(Setup::weight).sum();
    int weight = 0;
    int number = 0;
    for (var setup : setups) {
      weight += setup.weight();
      var faults = new ArrayList<Fault>();
      while (number < count * weight / weights) {
        faults.add(change.apply(Fault.numbered(number++, kinds, setup.ranks(), random)));
      }
      var verdicts = inject(faults, setup);
      if (!verdicts.isEmpty()) {
        say.accept(VerdictTable.row(setup, verdicts));
      }
      all.addAll(verdicts);
    }
    if (!all.isEmpty()) {
      VerdictTable.byKind(all).forEach(say);
    }
    remarks.forEach(say);
    return remarks.isEmpty() && VerdictTable.acceptable(all);
  }

  private List<Verdict> inject(List<Fault> faults, Setup setup)
      throws IOException, InterruptedException {
    var verdicts = new ArrayList<Verdict>();
    while (verdicts.size() < faults.size()) {
      // Each fault may exclude one GPU.
      int faultsPerRun = setup.emulated() ? ScriptRuns.SPARE_GPUS : faults.size();
      var plan = faults.stream().skip(verdicts.size()).limit(faultsPerRun).toList();
      var folder = runs.folder("faults-" + setup);
      Files.write(folder.resolve("plan"), Fault.plan(plan));
      var outcome = runs.run(folder, setup, flags, "faults.py", folder.toString());
      var log = new InjectionLog(outcome.log(), setup.ranks());
      log.falseAlarms(outcome.events())
          .forEach(alarm -> remarks.add("FALSE ALARM: " + alarm.text()));
      var judged = log.verdicts(plan, outcome.events());
      if (judged.isEmpty()) {
        remarks.add(
            "a run on %s ended before its first of %d faults".formatted(setup, plan.size()));
        break;
      }
      verdicts.addAll(judged);
    }
    return verdicts;
  }
}
