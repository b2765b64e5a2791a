package dev.muster.benchmarks.gangs;

import dev.muster.collectives.Buffer;
import dev.muster.worker.gang.Program;
import dev.muster.worker.gang.threads.Controller;
import dev.muster.worker.gang.threads.Islands;
import dev.muster.worker.gang.threads.ProgramLostException;
import dev.muster.worker.gang.threads.Shard;
import java.io.IOException;
import java.lang.foreign.ValueLayout;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;

/**
 * The controller of {@code muster bench gang-hosts}, with two clients on three hosts. A line that
 * begins with {@link #ASK} is a request to the process that owns the hosts.
 */
public final class ClientsOnHosts {
  static final String ASK = "! ";
  static final int DEVICES = 6;
  private static final int STEPS = 10;
  private static final int SHARED_PROGRAMS = 480;
  private static final Duration STAGE = Duration.ofMillis(10);

  private final Islands.Client trainer;
  private final Islands.Client other;
  private final AtomicInteger changes = new AtomicInteger(); // 1: power off; 2: loss detected
  private final AtomicInteger lostWithHost = new AtomicInteger();
  private final AtomicInteger lostElsewhere = new AtomicInteger();
  private PipelinedModel model = PipelinedModel.initial();
  private volatile boolean allChecksPassed = true;

  private ClientsOnHosts(Islands islands) {
    trainer = islands.client("trainer", 2);
    other = islands.client("other", 1);
  }

  /** Takes a new folder, this host's address, and the rounds and programs to time. */
  public static void main(String[] words) throws IOException {
    var controller = Controller.listen(Path.of(words[0]), new InetSocketAddress(words[1], 0));
    System.out.println(ASK + controller.joinCommand());
    var size = new Islands.Size(3, DEVICES / 3);
    var islands = new Islands(Map.of(Dispatch.ISLAND, size), controller);
    var clients = new ClientsOnHosts(islands);
    try (var dispatch = new Dispatch(islands, DEVICES)) {
      int programs = Integer.parseInt(words[3]);
      for (int round = -3; round < Integer.parseInt(words[2]) && programs > 0; round++) {
        var figures = dispatch.measure(programs, 20);
        if (round >= 0) { // earlier rounds warm the JVMs up
          System.out.println("Muster      " + figures);
        }
      }
      clients.share();
      clients.trainThroughPowerLoss();
    }
    System.exit(clients.allChecksPassed ? 0 : 1);
  }

  private void check(boolean holds, String format, Object... figures) {
    say((holds ? "" : "FAILED: ") + format, figures);
    allChecksPassed &= holds;
  }

  private static void say(String format, Object... figures) {
    System.out.println(String.format(Locale.ROOT, format, figures));
  }

  private static Program chain(int devices) {
    return new Program(
        "chain",
        List.of(
            new Program.Stage("first", Dispatch.ISLAND, devices),
            new Program.Stage("second", Dispatch.ISLAND, devices, "first")));
  }

  /**
   * Both clients always have programs waiting, which all take equally long. Programs with a second
   * stage would not: that stage occupies its devices while its input travels, and the larger share
   * waits more often.
   */
  private void share() {
    var stage = new Program("one", List.of(new Program.Stage("only", Dispatch.ISLAND, DEVICES)));
    var ofTrainer = new AtomicInteger();
    var ofOther = new AtomicInteger();
    var all = new ArrayList<CompletableFuture<?>>();
    var counts = new CompletableFuture<Integer>();
    for (int program = 0; program < SHARED_PROGRAMS; program++) {
      all.add(other.run(stage, ClientsOnHosts::occupy).thenRun(ofOther::incrementAndGet));
      all.add(
          trainer
              .run(stage, ClientsOnHosts::occupy)
              .thenRun(() -> {
                if (ofTrainer.incrementAndGet() == SHARED_PROGRAMS) {
                  counts.complete(ofOther.get());
                }
              }));
    }
    all.forEach(CompletableFuture::join);
    double ratio = (double) SHARED_PROGRAMS / counts.join();
    check(
        ratio > 1.6 && ratio < 2.5,
        "with shares of 2 and 1, the clients finished %d and %d programs: %.2f to 1",
        SHARED_PROGRAMS,
        counts.join(),
        ratio);
  }

  private static Object occupy(Shard shard) throws InterruptedException {
    Thread.sleep(STAGE);
    return shard.rank();
  }

  /** Each stage adds the ranks' numbers up by an all-reduce. */
  private static Object reduce(Shard shard) {
    var number = shard.group().allocate(Float.BYTES);
    float own = shard.stage().equals("first") ? 1 : (Float) shard.input("first").get(shard.rank());
    number.set(ValueLayout.JAVA_FLOAT, 0, own);
    shard.group().allReduce(Buffer.float32(number));
    return number.get(ValueLayout.JAVA_FLOAT, 0);
  }

  /** Returns false if the program is lost. */
  private boolean reduces(int devices) {
    var sums = unlessLost(() -> other.run(chain(devices), ClientsOnHosts::reduce));
    if (sums != null
        && !sums.get("second").stream().allMatch(it -> it.equals(1f * devices * devices))) {
      check(false, "an all-reduce over %d devices gave %s", devices, sums);
    }
    return sums != null;
  }

  private static Map<String, List<Object>> unlessLost(
      Supplier<CompletableFuture<Map<String, List<Object>>>> program) {
    try {
      return program.get().join();
    } catch (CompletionException e) {
      if (e.getCause() instanceof ProgramLostException) {
        return null;
      }
      throw e;
    }
  }

  /** Returns false if the step is lost. */
  private boolean step() {
    var before = model;
    var result =
        unlessLost(() ->
            trainer.run(
                PipelinedModel.PROGRAM,
                shard -> before.compute(shard.stage(), name -> shard.input(name).getFirst())));
    model = result == null ? model : (PipelinedModel) result.get("update").getFirst();
    return result != null;
  }

  private void train() {
    for (int until = model.step() + STEPS; model.step() < until; ) {
      counted(this::step);
    }
  }

  private void trainThroughPowerLoss() {
    var isTraining = new AtomicBoolean(true);
    var finished = new AtomicInteger();
    final var beside =
        CompletableFuture.runAsync(() -> {
          for (int turn = 0; isTraining.get(); turn++) {
            int devices = 3 + turn % 2;
            finished.addAndGet(counted(() -> reduces(devices)) ? 1 : 0);
          }
        });
    train();
    losePower();
    train();
    System.out.println(ASK + "power on");
    long onNs = System.nanoTime();
    while (!reduces(DEVICES)) {
      counted(this::step);
    }
    say("all devices compute %.1f s after its power is back", (System.nanoTime() - onNs) / 1e9);
    train();
    isTraining.set(false);
    beside.join();
    check(
        lostElsewhere.get() == 0,
        "%d programs ended with the host, and %d at other times; %d reduced across hosts",
        lostWithHost.get(),
        lostElsewhere.get(),
        finished.get());
    compareWithOneProcess();
  }

  /** A program on all devices ends when the controller notices the loss. */
  private void losePower() {
    changes.incrementAndGet();
    System.out.println(ASK + "power off");
    long offNs = System.nanoTime();
    final var step = CompletableFuture.runAsync(() -> counted(this::step));
    while (unlessLost(() -> other.run(chain(DEVICES), ClientsOnHosts::occupy)) != null) {
      offNs = System.nanoTime();
    }
    say(
        "a host's loss of power ended its programs after %.1f s",
        (System.nanoTime() - offNs) / 1e9);
    changes.incrementAndGet();
    step.join();
  }

  /** A program may be lost only if it ran while the dead host still had gangs. */
  private boolean counted(BooleanSupplier program) {
    int before = changes.get();
    boolean isDone = program.getAsBoolean();
    if (!isDone) {
      (before <= 1 && changes.get() >= 1 ? lostWithHost : lostElsewhere).incrementAndGet();
    }
    return isDone;
  }

  private void compareWithOneProcess() {
    var alone = PipelinedModel.initial().stepInOneProcess();
    double first = alone.loss();
    while (alone.step() < model.step()) {
      alone = alone.stepInOneProcess();
    }
    check(
        Arrays.deepEquals(alone.weights(), model.weights()) && model.loss() < first,
        "after %d pipelined steps the loss is %.6f, from %.6f; one process gives %.6f",
        model.step(),
        model.loss(),
        first,
        alone.loss());
  }
}
