package dev.muster.worker.host;

import dev.muster.protocol.Generation;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster.Stored;
import dev.muster.state.storage.SmallFiles;
import dev.muster.worker.agent.AgentEvent;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Queue;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A file beside the checkpoints that records at which step each generation began. From it a master
 * without a journal learns which numbers are taken, and which snapshots belong to steps that were
 * rolled back. A second file records why the checkpoints are in doubt, if they are. A change that
 * cannot be written waits for the next {@link #flush}. Used by one thread, which may block.
 */
final class GenerationStarts {
  private static final Logger LOG = LoggerFactory.getLogger(GenerationStarts.class);
  static final String FILE = "generations";
  static final String DOUBTS = "doubts";

  /** Snapshots of generations before the kept ones are much older than the newest checkpoint. */
  private static final int STARTS_MAX = 1000;

  private interface Change {
    void write() throws IOException;
  }

  private final Supplier<Stores.Opened> storage;
  private final Queue<Change> unwrittenStarts = new ArrayDeque<>();
  private final Set<String> unwrittenDoubts = new LinkedHashSet<>();
  private boolean isFailing;

  GenerationStarts(Supplier<Stores.Opened> storage) {
    this.storage = storage;
  }

  /** Adds the starts to a listing. If they cannot be read, the result only names the problem. */
  AgentEvent.CheckpointsListed addTo(AgentEvent.CheckpointsListed listed) {
    flush();
    try {
      var lines = read();
      var skipped = lines.isEmpty() ? List.<Long>of() : skipped(lines.getLast());
      var starts = lines.stream().map(GenerationStarts::start).toList();
      return new AgentEvent.CheckpointsListed(
          listed.stored(), listed.problem(), starts, skipped, lines(DOUBTS));
    } catch (IOException | RuntimeException e) {
      return new AgentEvent.CheckpointsListed(
          List.of(),
          "cannot read %s/%s/%s: %s".formatted(storage.get().place(), SmallFiles.FOLDER, FILE, e));
    }
  }

  /**
   * Adds the start of a group, unless a later generation is recorded already. A group that has yet
   * to load a saved state rolls back no later state: the master lowers the group's start after its
   * first step.
   */
  void record(ToAgent.Form form) {
    add(() -> {
      long step = Math.max(form.startStep(), form.restore() == null ? 0 : newestStart());
      writeStart(new Stored(form.group().generation(), step), form.skipped());
    });
  }

  /** Records that the next generation begins at the sound step at the latest. */
  void record(ToAgent.DiscardStates order) {
    add(() -> writeStart(new Stored(order.generation().next(), order.soundStep()), null));
  }

  /** Adds the doubts that are not recorded yet, each as a line. All nodes get this command. */
  void record(ToAgent.RecordDoubts order) {
    unwrittenDoubts.addAll(order.doubts().stream().map(d -> d.replaceAll("\\R", " ")).toList());
    flush();
  }

  private void add(Change change) {
    unwrittenStarts.add(change);
    flush();
  }

  /** Writes all that is not written yet. */
  void flush() {
    boolean hasDoubts = attempt(DOUBTS, this::writeDoubts);
    boolean hasStarts = attempt(FILE, this::writeStarts);
    isFailing = !hasDoubts || !hasStarts;
  }

  boolean isWritten() {
    return !isFailing;
  }

  private boolean attempt(String file, Change change) {
    try {
      change.write();
      return true;
    } catch (IOException | RuntimeException e) {
      if (!isFailing) {
        LOG.warn("cannot write beside the checkpoints, retrying: file={} cause={}", file, "" + e);
      }
      return false;
    }
  }

  private void writeDoubts() throws IOException {
    if (!unwrittenDoubts.isEmpty()) {
      var all = new LinkedHashSet<>(lines(DOUBTS));
      if (all.addAll(unwrittenDoubts)) {
        write(DOUBTS, String.join("\n", all) + "\n");
      }
      unwrittenDoubts.clear();
    }
  }

  private void writeStarts() throws IOException {
    while (!unwrittenStarts.isEmpty()) {
      unwrittenStarts.element().write();
      unwrittenStarts.remove();
    }
  }

  /**
   * Rewrites the file with this start as its last line.
   *
   * @param skipped null for a start that is only a bound, which keeps the recorded batches
   */
  private void writeStart(Stored start, List<Long> skipped) throws IOException {
    var lines = read();
    var starts = new ArrayList<>(lines.stream().map(GenerationStarts::start).toList());
    if (!starts.isEmpty() && !replaces(start, skipped == null, starts.getLast())) {
      return;
    }
    starts.removeIf(earlier ->
        earlier.step() >= start.step() || earlier.generation().equals(start.generation()));
    starts.add(start);
    var recorded = lines.isEmpty() ? List.<Long>of() : skipped(lines.getLast());
    var text =
        starts.stream()
                .skip(Math.max(0, starts.size() - STARTS_MAX))
                .map(each -> each.generation().number() + " " + each.step())
                .collect(Collectors.joining("\n"))
            + Objects.requireNonNullElse(skipped, recorded).stream()
                .map(n -> " " + n)
                .collect(Collectors.joining());
    write(FILE, text + "\n");
  }

  private long newestStart() throws IOException {
    var lines = read();
    return lines.isEmpty() ? 0 : start(lines.getLast()).step();
  }

  /** A generation's real start replaces a bound on it, and a bound replaces only a higher step. */
  private static boolean replaces(Stored start, boolean bound, Stored last) {
    return last.generation().equals(start.generation())
        ? !bound || start.step() < last.step()
        : last.generation().isBefore(start.generation());
  }

  /** A line has a generation and its step; the last one also has the batches that are skipped. */
  private List<List<Long>> read() throws IOException {
    return lines(FILE).stream()
        .map(line -> Stream.of(line.split(" ")).map(Long::valueOf).toList())
        .toList();
  }

  private List<String> lines(String file) throws IOException {
    return new String(
            storage.get().smallFiles().read(file).orElse(new byte[0]), StandardCharsets.UTF_8)
        .lines()
        .toList();
  }

  private static Stored start(List<Long> line) {
    return new Stored(new Generation(line.get(0)), line.get(1));
  }

  private static List<Long> skipped(List<Long> line) {
    return List.copyOf(line.subList(2, line.size()));
  }

  private void write(String file, String text) throws IOException {
    storage.get().requireOwn();
    storage.get().smallFiles().write(file, text.getBytes(StandardCharsets.UTF_8));
  }
}
