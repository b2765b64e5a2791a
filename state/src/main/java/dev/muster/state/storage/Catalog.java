package dev.muster.state.storage;

import dev.muster.state.storage.Verification.Depth;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.function.UnaryOperator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The checkpoints of a storage: which there are, which are whole, which may go. One thread. */
public final class Catalog {
  /**
   * @param modifiedMs of the newest file, since 1970
   * @param sizeBytes of all files
   * @param complete has a manifest; without one it is no checkpoint
   */
  public record Entry(long step, long modifiedMs, long sizeBytes, boolean complete, Mark mark) {
    /** One without a mark. */
    public Entry(long step, long modifiedMs, long sizeBytes, boolean complete) {
      this(step, modifiedMs, sizeBytes, complete, Mark.NONE);
    }
  }

  /**
   * @param step the newest valid checkpoint, none when all are damaged
   * @param skipped newer ones, newest first, with the reason why not
   */
  public record Choice(OptionalLong step, List<Verification> skipped) {
    /** One line. */
    public String reason() {
      var found = step.isPresent() ? "newest valid: step=" + step.getAsLong() : "no valid one";
      var reasons = new StringBuilder(found);
      skipped.forEach(
          v -> reasons.append("; skipped: step=").append(v.step()).append(' ').append(v.reason()));
      return reasons.toString();
    }
  }

  private static final Logger LOG = LoggerFactory.getLogger(Catalog.class);

  private final CheckpointStorage storage;

  public Catalog(CheckpointStorage storage) {
    this.storage = storage;
  }

  /** Sorted by step; without what was set aside. */
  public List<Entry> list() throws IOException {
    var entries = new ArrayList<Entry>();
    for (long step : storage.steps()) {
      var all = storage.files(step);
      var held = SetAside.holds(all);
      var files = all.stream().filter(file -> !held.test(file.file())).toList();
      if (all.isEmpty() || !files.isEmpty()) {
        entries.add(entry(step, files));
      }
    }
    return entries;
  }

  /** The same, without the checkpoints of other histories. */
  public List<Entry> list(History history) throws IOException {
    var entries = new ArrayList<Entry>();
    for (var entry : list()) {
      if (!isOutside(history, entry)) {
        entries.add(entry);
      }
    }
    return entries;
  }

  private boolean isOutside(History history, Entry entry) throws IOException {
    long step = entry.step();
    if (!entry.complete() || history.includes(step, 0)) {
      return false;
    }
    // The names of the shards mostly spare reading a manifest, which may have tens of megabytes.
    var savers =
        storage.files(step).stream()
            .flatMapToLong(file -> StorageNames.generationOf(file.file()).stream());
    if (history.includes(step, savers.min().orElse(0))) {
      return false;
    }
    try {
      return !history.includes(step, CheckpointReader.manifest(storage, step).generation());
    } catch (DamagedCheckpointException | NoSuchFileException unknown) {
      return true;
    }
  }

  /** Returns the checkpoints that were set aside, sorted by step. */
  public List<SetAside> listSetAside() throws IOException {
    var all = new ArrayList<SetAside>();
    for (long step : storage.steps()) {
      all.addAll(SetAside.among(step, storage.files(step)));
    }
    return all;
  }

  /**
   * Returns when a checkpoint that was set aside had been saved, in ms since 1970. Without a
   * readable manifest, that is the time of its oldest file.
   */
  public long savedMs(SetAside checkpoint) throws IOException {
    var manifest = StorageNames.setAside(checkpoint.series());
    try {
      return CheckpointReader.manifest(storage, checkpoint.step(), manifest).createdMs();
    } catch (IOException unreadable) {
      return storage.files(checkpoint.step()).stream()
          .filter(file -> SetAside.isOf(checkpoint.series(), file.file()))
          .mapToLong(CheckpointStorage.Stored::modifiedMs)
          .reduce(checkpoint.modifiedMs(), Math::min);
    }
  }

  /** Sets the checkpoints of all other histories aside, and returns their steps. */
  public List<Long> setAsideOutside(History history) throws IOException {
    var steps = new ArrayList<Long>();
    for (var entry : list()) {
      if (isOutside(history, entry)) {
        storage.setAside(entry.step());
        LOG.info("a checkpoint of another history is set aside: step={}", entry.step());
        steps.add(entry.step());
      }
    }
    return steps;
  }

  private static Entry entry(long step, List<CheckpointStorage.Stored> files) {
    return new Entry(
        step,
        files.stream().mapToLong(CheckpointStorage.Stored::modifiedMs).max().orElse(0),
        files.stream().mapToLong(CheckpointStorage.Stored::sizeBytes).sum(),
        files.stream().anyMatch(f -> f.file().equals(CheckpointStorage.MANIFEST)),
        Mark.among(files.stream().map(CheckpointStorage.Stored::file)));
  }

  /**
   * @param readable oldest first
   * @param problems of those that are not, one line each
   */
  public record Manifests(List<Manifest> readable, List<String> problems) {}

  /** Tables of contents of the {@code newest} so many checkpoints, checked in themselves only. */
  public Manifests manifests(int newest) throws IOException {
    return read(newest(newest), manifest -> manifest);
  }

  /**
   * The same without their tensors, whose list takes tens of megabytes for a large state.
   *
   * @param afterStep only later ones are read
   */
  public Manifests outlines(int newest, long afterStep) throws IOException {
    return read(
        newest(newest).stream().filter(step -> step > afterStep).toList(), Manifest::outline);
  }

  private List<Long> newest(int count) throws IOException {
    var steps = complete();
    return steps.subList(Math.max(0, steps.size() - count), steps.size());
  }

  private Manifests read(List<Long> steps, UnaryOperator<Manifest> kept) throws IOException {
    var readable = new ArrayList<Manifest>();
    var problems = new ArrayList<String>();
    for (long step : steps) {
      try {
        readable.add(kept.apply(CheckpointReader.manifest(storage, step)));
      } catch (DamagedCheckpointException e) {
        problems.add(e.getMessage());
      }
    }
    return new Manifests(readable, problems);
  }

  /**
   * Two runs in one place would remove each other's checkpoints and could load them.
   *
   * @param run whose place it is to be
   * @throws IOException the newest checkpoint that can be read is of another run; says which
   */
  void requireOf(String run) throws IOException {
    for (var newest : manifests(1).readable()) {
      if (!newest.run().equals(run)) {
        throw new IOException(
            "another run keeps its checkpoints here: run="
                + newest.run()
                + " step="
                + newest.step()
                + "; each run needs a place of its own, see muster.checkpoint.folder. Is it the"
                + " same run, in a folder that was renamed? Then give the folder its former name: "
                + newest.run());
      }
    }
  }

  /** Names each file that is damaged, missing, truncated or foreign. */
  public Verification verify(long step, Depth depth) throws IOException {
    return Verifier.verify(storage, step, depth);
  }

  /** The checkpoint to go on from; steps that were never committed are passed over in silence. */
  public Choice newestValid(long stepMax, Depth depth) throws IOException {
    var skipped = new ArrayList<Verification>();
    for (long step : complete().reversed()) {
      if (step <= stepMax) {
        var verification = verify(step, depth);
        if (verification.valid()) {
          return new Choice(OptionalLong.of(step), skipped);
        }
        skipped.add(verification);
      }
    }
    return new Choice(OptionalLong.empty(), skipped);
  }

  /** Returns the newest of these steps that is valid by its sizes, or {@code NONE_VALID}. */
  public long newestValid(List<Entry> history) throws IOException {
    for (var entry : history.reversed()) {
      if (entry.complete() && verify(entry.step(), Depth.SIZES).valid()) {
        return entry.step();
      }
    }
    return Retention.NONE_VALID;
  }

  /**
   * Deletes what the retention does not keep of one history. No other code deletes a checkpoint.
   *
   * @param missingBytes see {@link Retention#decide}
   * @return the decisions that have deleted one
   * @throws IOException some may have been deleted, none that was to stay
   */
  public List<Retention.Decision> prune(Retention retention, History history, long missingBytes)
      throws IOException {
    var entries = list(history);
    var deleted =
        retention.decide(entries, newestValid(entries), missingBytes).stream()
            .filter(decision -> !decision.keep())
            .toList();
    for (var each : deleted) {
      LOG.info("retention deletes a checkpoint: step={} reason={}", each.step(), each.reason());
      storage.delete(each.step());
    }
    return deleted;
  }

  /** Marks the newest checkpoint up to a step, after which the run is changed. */
  public void markBeforeChange(long step) throws IOException {
    var newest = complete().stream().filter(each -> each <= step).max(Long::compare);
    if (newest.isPresent()) {
      storage.mark(newest.get(), Mark.BEFORE_CHANGE, true);
    }
  }

  /** Returns the step of the newest checkpoint; 0 without one. */
  public long newestStep() throws IOException {
    return complete().stream().reduce(0L, Math::max);
  }

  /** Removes what a step has, unless it has become a checkpoint since it was listed. */
  public void removeUnfinished(long step) throws IOException {
    if (!entry(step, storage.files(step)).complete()) {
      LOG.info("the files of an unfinished checkpoint are removed to make room: step={}", step);
      storage.delete(step);
    }
  }

  private List<Long> complete() throws IOException {
    return list().stream().filter(Entry::complete).map(Entry::step).toList();
  }
}
