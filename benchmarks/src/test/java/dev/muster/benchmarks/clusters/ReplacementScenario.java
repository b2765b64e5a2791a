package dev.muster.benchmarks.clusters;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.benchmarks.harness.Logs;
import dev.muster.benchmarks.harness.Resources;
import dev.muster.benchmarks.harness.Wait;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.time.LocalTime;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** A run with {@code --replace-nodes} and no spare node, on a real scheduler. */
abstract class ReplacementScenario {
  private static final Wait WAIT = Wait.every(Duration.ofSeconds(1), Duration.ofSeconds(200));
  private static final Pattern REQUESTED = Pattern.compile("a node is requested as (\\w+ [\\w-]+)");

  Workspace workspace;

  /** One line of {@code replaced.py}. */
  record Step(int number, int rank, int worldSize, String machine) {}

  /** Starts a cluster with this number of machines. */
  abstract void up(int machines) throws IOException;

  /** Submits the run {@code llama} with these flags of {@code muster run}, and this program. */
  abstract void submit(int nodes, String flags, String program) throws IOException;

  /** Limits the user's nodes, and returns the scheduler's message for that limit. */
  abstract String limitNodes(int most) throws IOException;

  abstract void powerOff(String machine) throws IOException;

  /** Returns the output of all nodes. */
  abstract String output() throws IOException;

  /** Returns how many requests of the run the scheduler has that are not on hold. */
  abstract int requests() throws IOException;

  /** Returns whether the run still has a machine that it has given up. */
  abstract boolean holds(String machine) throws IOException;

  /** Returns the machine of the leading master. */
  abstract String leader() throws IOException;

  abstract void stop() throws IOException;

  /** Returns the run's jobs or pods that still wait or run, except on these dead machines. */
  abstract String leftBehind(List<String> dead) throws IOException;

  abstract void down() throws IOException;

  @BeforeEach
  void createWorkspace() throws IOException {
    workspace = Scenarios.workspace();
    Resources.copy(ReplacementScenario.class, "replaced.py", workspace.folder());
  }

  @AfterEach
  void removeCluster() throws IOException {
    down();
  }

  void await(String what, Wait.Poll<Boolean> condition) throws IOException {
    assertThat(WAIT.until(condition)).as("%s; see %s", what, workspace.folder()).isTrue();
    System.out.println(LocalTime.now() + " " + what);
  }

  private List<Step> steps() throws IOException {
    var text = Logs.text(workspace.folder().resolve("steps.log"));
    return text.substring(0, text.lastIndexOf('\n') + 1)
        .lines()
        .map(line -> line.split(" "))
        .map(w ->
            new Step(Integer.parseInt(w[0]), Integer.parseInt(w[1]), Integer.parseInt(w[2]), w[3]))
        .toList();
  }

  /** Returns the machines of the next ten steps at this world size without these machines. */
  List<String> awaitTraining(int worldSize, String... without) throws IOException {
    int before = steps().size();
    Wait.Poll<Optional<List<String>>> machines =
        () -> {
          assertThat(output()).as("see %s", workspace.folder()).doesNotContain("\nfailed: ");
          var all = steps();
          var last = all.subList(Math.max(before, all.size() - 10 * worldSize), all.size());
          var used = last.stream().map(Step::machine).distinct().sorted().toList();
          boolean isSteady =
              last.size() == 10 * worldSize
                  && last.stream().allMatch(step -> step.worldSize == worldSize)
                  && used.size() == worldSize
                  && used.stream().noneMatch(List.of(without)::contains);
          return Optional.of(used).filter(_ -> isSteady);
        };
    await("training without " + List.of(without), () -> machines.read().isPresent());
    return machines.read().orElseThrow();
  }

  private List<String> requested() throws IOException {
    return REQUESTED.matcher(output()).results().map(found -> found.group(1)).distinct().toList();
  }

  @Test
  void givenShardedRun_whenANodeIsSlowAndAnotherLosesPower_thenBothAreReplaced()
      throws IOException {
    up(4);
    submit(2, "--replace-nodes 2 -Dmuster.checkpoint.copy=5s", "replaced.py sharded");
    var first = awaitTraining(2);

    var slow = first.getLast();
    Files.createFile(workspace.folder().resolve("slow-" + slow));
    final var second = awaitTraining(2, slow);
    var numbers = steps().stream().filter(step -> step.rank == 0).map(Step::number).toList();
    assertThat(numbers).as("no step is lost").doesNotHaveDuplicates().isSorted();
    assertThat(output()).containsPattern("is requested as .* is slow: the other ranks wait");
    await("the slow node is given up", () -> !holds(slow));

    var lost =
        second.stream().filter(machine -> !first.contains(machine)).findFirst().orElseThrow();
    int placed = numbers.size();
    await("copies of the new group", () -> steps().size() > 2 * placed + 200);
    final int reached = steps().getLast().number;
    int linesBefore = steps().size();
    powerOff(lost);
    awaitTraining(2, slow, lost);
    var afterwards = steps().subList(linesBefore, steps().size());
    assertThat(afterwards).allMatch(step -> step.worldSize == 2, "the run waits for its size");
    assertThat(afterwards.stream().mapToInt(Step::number).min().orElseThrow())
        .as("from a copy in memory, which is newer than the handover's checkpoint")
        .isBetween(placed + 1, reached + 5);

    stop();
    await("nothing is left", () -> leftBehind(List.of(lost)).isBlank());
  }

  @Test
  void givenRunAtItsQuota_whenOneNodeIsSlow_thenItShrinksAndGrowsAgain() throws IOException {
    up(4);
    final var reason = limitNodes(3);
    submit(3, "--nnodes 2:3 --replace-nodes 1", "replaced.py");
    var slow = awaitTraining(3).getLast();
    Files.createFile(workspace.folder().resolve("slow-" + slow));
    await("the reason", () -> output().contains("waits at a quota: " + reason));
    awaitTraining(3, slow);
    assertThat(steps()).anyMatch(step -> step.worldSize == 2, "the run has shrunk");
    var numbers = steps().stream().filter(step -> step.rank == 0).map(Step::number).toList();
    assertThat(numbers).as("no step is lost").doesNotHaveDuplicates().isSorted();
    await("the slow node is given up", () -> !holds(slow));
    stop();
    await("nothing is left", () -> leftBehind(List.of()).isBlank());
  }

  /** The cluster has no free machine, so the requests stay in the queue. */
  @Test
  void givenQueuedRequest_whenTheLeaderIsLostAndTheRunFails_thenNoneIsDoubledOrLeft()
      throws IOException {
    up(4);
    submit(4, "--nnodes 1:4 --replace-nodes 3 --max-restarts 0", "replaced.py");
    var machines = awaitTraining(4);
    await("a leader", () -> !leader().isEmpty());
    var leader = leader();
    var lost =
        machines.reversed().stream().filter(it -> !it.equals(leader)).findFirst().orElseThrow();

    powerOff(lost);
    await("a request", () -> requests() == 1);
    var next = leader();
    powerOff(next);
    awaitTraining(2, lost, next);
    await("a second request", () -> requested().size() == 2);
    int before = steps().size();
    await("time for a third", () -> steps().size() > before + 100);
    assertThat(requests()).isEqualTo(2);

    Files.createFile(workspace.folder().resolve("fail"));
    await("nothing is left", () -> leftBehind(List.of(lost, next)).isBlank());
    assertThat(output()).contains("the test asks for a failure");
  }
}
