package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import com.sun.tools.attach.VirtualMachine;
import dev.muster.e2e.LoggedRun.Level;
import dev.muster.e2e.LoggedRun.Step;
import dev.muster.master.console.ConsoleAddress;
import dev.muster.master.jmx.JobMXBean;
import dev.muster.protocol.run.Condition;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.Recovery;
import dev.muster.suite.RoutineCases;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.stream.IntStream;
import javax.management.JMX;
import javax.management.ObjectName;
import javax.management.remote.JMXConnectorFactory;
import javax.management.remote.JMXServiceURL;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Every view of a disturbed run agrees with the log that its script has kept by itself. */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
class TrueRecordTest {
  private static final int STEPS = 110;
  private static final int STALLED = 105;

  private enum Disturbance {
    KILL,
    ERROR,
    PAUSE,
    STOP,
    REQUEUE
  }

  @RegisterExtension final MusterRuns muster = new MusterRuns();
  private final List<Long> generations = new ArrayList<>();
  private LoggedRun run;
  private long beganMillis; // of the newest command
  private long allocatedMillis;
  private int failures;

  static IntStream seeds() {
    return IntStream.rangeClosed(1, 50);
  }

  @ParameterizedTest
  @RoutineCases({1, 2, 3})
  @MethodSource("seeds")
  void givenDisturbances_thenEachViewAgreesWithTheScriptsLog(int seed) throws Exception {
    var random = new Random(new Random(seed).nextLong());
    var level = Level.values()[seed % Level.values().length];
    var kinds = new ArrayList<>(List.of(Disturbance.values()));
    kinds.removeIf(kind -> kind == Disturbance.PAUSE && level == Level.OWN_CHECKPOINT);
    Collections.shuffle(kinds, random);
    run = new LoggedRun(muster, level, STEPS);
    Files.createFile(run.file("hold-" + STALLED));
    var steps = IntStream.range(0, 3).map(at -> 12 + 30 * at + random.nextInt(12)).toArray();
    for (int at = 0; at < steps.length; at++) {
      if (kinds.get(at) == Disturbance.KILL || kinds.get(at) == Disturbance.ERROR) {
        Files.createFile(
            run.file((kinds.get(at) == Disturbance.KILL ? "kill-" : "raise-") + steps[at]));
        failures++;
      }
    }
    start();
    for (int at = 0; at < steps.length; at++) {
      run.awaitLogged(steps[at]);
      disturb(kinds.get(at));
    }
    run.awaitLogged(STALLED - 1);
    assertLiveViews();
    Files.delete(run.file("hold-" + STALLED));
    end(0);
    assertFinalViews(kinds.subList(0, steps.length));
  }

  private void start() {
    beganMillis = System.currentTimeMillis();
    run.start();
  }

  /** The allocation counts from the node's first message to the result. */
  private void end(int exitCode) {
    var command = run.command();
    assertThat(command.awaitExit()).as(command.output()).isEqualTo(exitCode);
    var own = command.events().stream().filter(it -> it.atEpochMillis() >= beganMillis).toList();
    allocatedMillis +=
        command.progress().updatedEpochMillis()
            - of(own, "node.registered").getFirst().atEpochMillis();
    of(own, "generation.formed").forEach(event -> generations.add(event.number("generation", 0)));
  }

  private static List<Event> of(List<Event> events, String topic) {
    return events.stream().filter(event -> event.topic().equals(topic)).toList();
  }

  private void disturb(Disturbance kind) throws Exception {
    switch (kind) {
      case PAUSE -> {
        run.order("pause");
        run.await(Condition.PAUSED);
        run.command().await("the end of the group", this::pausedGroup);
        run.order("resume");
      }
      case STOP -> {
        run.order("stop");
        end(130);
        start();
      }
      case REQUEUE -> {
        ProcessHandle.of(run.command().pid()).orElseThrow().destroy();
        end(143);
        run.loseRunFolder();
        start();
      }
      default -> {} // the script kills itself or raises the error
    }
  }

  private Optional<Double> pausedGroup() throws IOException {
    return Optional.of(run.view().job().standing().seconds()).filter(it -> it >= 2);
  }

  private void assertLiveViews() throws Exception {
    var view =
        run.command()
            .await(
                "the stall",
                () ->
                    Optional.of(run.await(Condition.WAITING_FOR_STEP))
                        .filter(it -> it.job().step() == STALLED - 1));
    long redone = run.logged().size() - (STALLED - 1);
    var story = run.command().output();
    assertThat(view.job().unitsPerSecond()).isNaN();
    assertThat(view.job().standing().stepsRedone()).as(story).isEqualTo(redone);
    assertThat(view.recoveries()).as(story).hasSize(failures);
    var metrics = ConsoleAddress.local(run.console()).send("/metrics", null).body();
    assertThat(new String(metrics, StandardCharsets.UTF_8).replaceAll("\\{run=\"[^\"]*\"}", ""))
        .contains(
            "\nmuster_step %d.0\n".formatted(STALLED - 1),
            "\nmuster_redone_steps %d.0\n".formatted(redone),
            "\nmuster_recoveries_total %d.0\n".formatted(failures));
    var master = VirtualMachine.attach("" + run.command().masterPid());
    try (var jmx =
        JMXConnectorFactory.connect(new JMXServiceURL(master.startLocalManagementAgent()))) {
      var server = jmx.getMBeanServerConnection();
      var name = server.queryNames(new ObjectName("dev.muster:type=Job,*"), null).iterator().next();
      var bean = JMX.newMXBeanProxy(server, name, JobMXBean.class);
      assertThat(List.of(bean.getStep(), bean.getStanding().stepsRedone()))
          .containsExactly(STALLED - 1L, redone);
      assertThat(bean.getRecoveriesTotal()).isEqualTo(failures);
    } finally {
      master.detach();
    }
  }

  private void assertFinalViews(List<Disturbance> kinds) throws Exception {
    var result = run.command().awaitResult();
    var story = kinds + "\n" + run.command().output();
    long redone = run.logged().size() - STEPS;
    assertThat(result.steps()).as(story).isEqualTo(STEPS);
    assertThat(result.standing().stepsRedone()).as(story).isEqualTo(redone);
    assertThat(result.standing().uncountedRestarts()).as(story).isZero();
    assertThat(generations).isSorted().doesNotHaveDuplicates();
    var causes = result.recoveries().stream().map(Recovery::cause).toList();
    assertThat(causes).as(story).hasSize(failures).allMatch(cause -> cause.startsWith("rank 1 "));
    assertThat(causes.toString().matches(".*ValueError: bad batch.*logs_its_steps.py:\\d+.*"))
        .as(story)
        .isEqualTo(kinds.contains(Disturbance.ERROR));
    assertThat(run.command().output())
        .containsPattern("redone steps +" + redone + "\n")
        .containsPattern("(recoveries|restarts) +" + (failures == 0 ? "(none|0)" : failures));
    assertThat(run.home().resolve("report.html"))
        .content()
        .containsPattern(failures + " recover(y|ies), steps redone: " + redone + "<");
    var kept = new HashMap<Long, Step>();
    run.logged().forEach(step -> kept.put(step.number(), step));
    double goodput =
        1e3 * kept.values().stream().mapToDouble(Step::seconds).sum() / allocatedMillis;
    System.out.printf(
        "%s: goodput %.3f, by the script's log %.3f%n",
        kinds, result.standing().goodput(), goodput);
    assertThat(result.standing().goodput()).as(story).isCloseTo(goodput, within(0.02));
  }
}
