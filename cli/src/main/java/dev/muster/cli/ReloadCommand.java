package dev.muster.cli;

import dev.muster.cli.attach.ConsoleClient;
import dev.muster.cli.attach.FoundRun;
import dev.muster.cli.attach.RunChoice;
import dev.muster.cli.process.Interrupts;
import dev.muster.master.console.RunView;
import dev.muster.protocol.run.Anomaly;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.Result;
import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code muster reload}. */
@Command(
    name = "reload",
    description = {
      "Continue a run with edited code or new arguments.",
      "No step is lost. Waits for the first new step."
    },
    footer = {
      "",
      "If the new code fails before that step, this prints the error and exits with",
      "code 1. The run keeps its state and waits for the next reload.",
      "",
      "Examples:",
      "  muster reload",
      "  muster reload llama -- --learning_rate 1e-4 --output_dir out",
      "  muster reload -Dmuster.worker.settings.learning-rate=0.001"
    })
final class ReloadCommand implements Callable<Integer> {
  private static final long POLL_NS = TimeUnit.MILLISECONDS.toNanos(200);
  private static final String SETTINGS = "muster.worker.settings.";
  private static final String OUTCOME = "outcome";
  private static final String COMMITTED = "committed";

  @Mixin private HelpOption help;
  @Mixin private RunChoice choice;
  @Spec private CommandSpec spec;

  @Option(
      names = "-D",
      paramLabel = "key=value",
      description = "Change a Java trainer's setting: a key below muster.worker.settings.")
  private Map<String, String> keys = Map.of();

  @Option(
      names = "--timeout",
      paramLabel = "SECONDS",
      description = "How long to wait; 0 only starts the reload. Default: 1800.")
  private int timeoutSeconds = 1800;

  @Parameters(index = "0", arity = "0..1", paramLabel = "RUN", description = RunChoice.RUN)
  private String first;

  @Parameters(
      index = "1..*",
      paramLabel = "ARGUMENT",
      description = "After --: replace all arguments of the script or class. Default: keep them.")
  private List<String> rest = List.of();

  private final Set<Event> seen = new HashSet<>();
  private long generation; // the run's generation before this request
  private boolean begun; // the event of this request has been seen

  @Override
  public Integer call() throws IOException, InterruptedException {
    var words = spec.commandLine().getParseResult().expandedArgs();
    int dashes = words.indexOf("--");
    var arguments = dashes < 0 ? null : words.subList(dashes + 1, words.size());
    int before = (first == null ? 0 : 1) + rest.size() - (dashes < 0 ? 0 : arguments.size());
    if (before > 1) {
      throw UserError.usage("put the script's arguments after --, as in: reload RUN -- --lr 0.01");
    }
    var settings = settings();
    var found = choice.find(before == 1 ? first : null);
    order(found, arguments, settings);
    if (timeoutSeconds > 0) {
      await(found);
    }
    return ExitCodes.SUCCESS;
  }

  private Map<String, String> settings() {
    var settings = new TreeMap<String, String>();
    keys.forEach((key, value) -> {
      if (!key.startsWith(SETTINGS)) {
        throw UserError.usage(
            "a reload changes only keys below muster.worker.settings: key=" + key);
      }
      settings.put(key.substring(SETTINGS.length()), value);
    });
    return settings;
  }

  private void order(FoundRun found, List<String> arguments, Map<String, String> settings)
      throws IOException {
    var master = new ConsoleClient(found.requireConsole());
    try {
      var view = master.view();
      seen.addAll(view.events());
      generation = view.job() == null ? 0 : view.job().generation();
      var answer = master.reload(arguments, settings);
      if (!answer.accepted()) {
        throw UserError.failed("not reloaded: run=" + found.name() + ": " + answer.message());
      }
      say(answer.message());
    } catch (IOException e) {
      throw UserError.failed(
          "the master did not answer, and the run may or may not reload: run=%s cause=%s"
              .formatted(found.name(), e.getMessage()));
    }
  }

  private void await(FoundRun found) throws IOException, InterruptedException {
    var pause = Interrupts.none();
    long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(timeoutSeconds);
    while (!follow(ConsoleClient.viewOfLeader(found).map(RunView::events).orElse(List.of()))) {
      var result = found.result();
      if (result.isPresent()) {
        say(committed(result.get()).text());
        return;
      }
      if (System.nanoTime() - deadline >= 0) {
        throw UserError.failed(
            "no new step within %d s, and the reload continues; see muster status"
                .formatted(timeoutSeconds));
      }
      pause.await(POLL_NS);
    }
  }

  /** Returns the record of this reload in the result of a run that has ended soon after it. */
  private Anomaly committed(Result result) {
    return result.anomalies().stream()
        .filter(each -> each.kind().equals(Anomaly.RELOAD) && each.generation() > generation)
        .filter(each -> COMMITTED.equals(each.evidence().get(OUTCOME)))
        .findFirst()
        .orElseThrow(() -> UserError.failed("the run ended before the reload: " + result.reason()));
  }

  /** Prints the new events of this reload, and returns whether it has committed a step. */
  private boolean follow(List<Event> events) {
    for (var event : events.stream().filter(seen::add).toList()) {
      begun |= event.topic().equals("reload.requested");
      if (begun && event.topic().matches("worker\\.tuned|job\\.changed")) {
        say(event.text());
      } else if (begun && event.topic().equals("reload.error")) {
        spec.commandLine().getErr().println(event.fields().get("trace").toString().strip());
      } else if (begun && event.topic().equals(Anomaly.TOPIC + Anomaly.RELOAD)) {
        if (!COMMITTED.equals(event.fields().get(OUTCOME))) {
          throw UserError.failed(event.text());
        }
        say(event.text());
        return true;
      }
    }
    return false;
  }

  private void say(String text) {
    spec.commandLine().getOut().println(text);
  }
}
