package dev.muster.benchmarks.gpukills;

import dev.muster.cli.process.JavaCommand;
import dev.muster.protocol.run.EventTail;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Runs of {@code killed.py} on the GPU emulator, one after the other. */
public final class EmulatedRuns {
  private static final String SCRIPT = "killed.py";
  private static final Duration PATIENCE = Duration.ofMinutes(2);
  private static final Duration PATIENCE_PER_KILL = Duration.ofSeconds(10);

  private final Path emulator;
  private final Path scratch;

  /**
   * All runs share the script and the working directory, so that preload records its imports once.
   *
   * @param emulator the program {@code emulator/run}
   * @param scratch an absolute folder that exists
   */
  public EmulatedRuns(Path emulator, Path scratch) throws IOException {
    this.emulator = emulator;
    this.scratch = scratch;
    try (var resource = EmulatedRuns.class.getResourceAsStream(SCRIPT)) {
      Files.copy(resource, scratch.resolve(SCRIPT));
    }
  }

  /**
   * What became of one run.
   *
   * @param succeeded it ended in time and with exit code 0
   * @param kills those of the plan that happened
   * @param othersLost processes that ended although they were no victims
   * @param parameters a digest for each rank that reached the code after its training
   */
  public record Outcome(
      boolean succeeded,
      List<KillPlan.Kill> kills,
      long othersLost,
      Map<Integer, String> parameters) {}

  /** Its files go to a new folder of this name. */
  public Outcome run(String name, KillPlan plan, PeerLoss loss) throws IOException {
    var folder = Files.createDirectory(scratch.resolve(name));
    Files.write(folder.resolve("plan"), plan.lines());
    var patience = PATIENCE.plus(PATIENCE_PER_KILL.multipliedBy(plan.kills().size()));
    boolean succeeded = succeeds(start(folder, plan.layout(), loss), patience);
    var victims = victims(folder);
    long others =
        new EventTail(new RunFolder(folder.resolve("run")).events())
            .poll().stream()
                .filter(event -> event.topic().equals("worker.exited"))
                .filter(event -> !victims.contains(String.valueOf(event.fields().get("pid"))))
                .count();
    return new Outcome(
        succeeded,
        plan.kills().subList(0, victims.size()),
        others,
        parameters(folder, plan.layout()));
  }

  private Process start(Path folder, Layout layout, PeerLoss loss) throws IOException {
    var command = new ArrayList<>(List.of(emulator.toString()));
    command.addAll(JavaCommand.service("run", "--elastic", "--preload"));
    command.addAll(List.of("--run-dir", folder.resolve("run").toString()));
    command.addAll(List.of("--nproc-per-node", "" + layout.ranks()));
    command.add("-Dmuster.checkpoint.memory-every=" + KillPlan.SNAPSHOT_EVERY);
    command.add("-Dmuster.job.max-kills-without-progress=0");
    command.add(scratch.resolve(SCRIPT).toString());
    var builder =
        new ProcessBuilder(command)
            .directory(scratch.toFile())
            .redirectErrorStream(true)
            .redirectOutput(folder.resolve("launcher.log").toFile());
    builder.environment().put("KILLS_FOLDER", folder.toString());
    builder.environment().put("GPU_EMULATOR_PEER_LOSS", loss.setting());
    builder.environment().put("XDG_CACHE_HOME", scratch.resolve("cache").toString());
    return builder.start();
  }

  private static boolean succeeds(Process launcher, Duration patience) throws IOException {
    try {
      return launcher.waitFor(patience) && launcher.exitValue() == 0;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while a run was under way");
    } finally {
      launcher.descendants().forEach(ProcessHandle::destroyForcibly);
      launcher.destroyForcibly();
    }
  }

  /** Their process ids, in the order of the plan. */
  private static List<String> victims(Path folder) throws IOException {
    var pids = new ArrayList<String>();
    while (Files.exists(folder.resolve("kill-" + pids.size()))) {
      pids.add(Files.readString(folder.resolve("kill-" + pids.size())));
    }
    return pids;
  }

  private static Map<Integer, String> parameters(Path folder, Layout layout) throws IOException {
    var digests = new HashMap<Integer, String>();
    for (int rank = 0; rank < layout.ranks(); rank++) {
      var file = folder.resolve("parameters-" + rank);
      if (Files.exists(file)) {
        digests.put(rank, Files.readString(file));
      }
    }
    return digests;
  }
}
