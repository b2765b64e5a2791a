package dev.muster.state.storage;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.file.NoSuchFileException;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The rules of a {@link CheckpointStorage}: what is written, replaced and removed in which order.
 * Where the files lie is left to the subclass. Any thread, as far as {@link CheckpointStorage}
 * allows.
 */
public abstract class StepStorage implements CheckpointStorage {
  private static final int PIECE_BYTES = 1 << 20;

  /** Where a step is, for messages. */
  protected abstract String place(long step);

  /** Starts a file of a step beside whatever else is under way. */
  protected abstract PendingFile create(long step, String file) throws IOException;

  /** Makes that attempts under way at these files cannot finish; removes what they wrote. */
  protected abstract void abandon(long step, Predicate<String> files) throws IOException;

  /** Removes finished files of ours. */
  protected abstract void remove(long step, Predicate<String> files) throws IOException;

  /** What was removed until now stays removed, whatever happens after it. */
  protected abstract void settle(long step) throws IOException;

  /** Removes what a step without files leaves. */
  protected abstract void tidy(long step) throws IOException;

  /** Of which there is a file, or an attempt at one. */
  protected abstract List<Long> begun() throws IOException;

  @Override
  public PendingFile put(long step, String file) throws IOException {
    if (step < 0 || !StorageNames.put(file)) {
      throw new IllegalArgumentException(
          "not a file of a step: step=" + step + " file=" + file + "; see shardFile and partFile");
    }
    requireReplaceable(step, StorageNames.generationOf(file));
    abandon(step, file::equals);
    return create(step, file);
  }

  @Override
  public void commit(long step, Set<String> files, byte[] manifest) throws IOException {
    var generation = files.stream().findFirst().map(StorageNames::generationOf);
    requireReplaceable(step, generation.orElse(OptionalLong.empty()));
    requireAll(step, files);
    abandon(step, name -> true);
    if (committed(step)) {
      copyManifestAside(step, files);
    }
    var held = SetAside.holds(files(step));
    Predicate<String> others =
        name -> !files.contains(name) && !name.equals(MANIFEST) && !held.test(name);
    remove(step, others.and(name -> !StorageNames.part(name)));
    write(step, MANIFEST, manifest);
    remove(step, others); // needed until now: a commit that failed is tried again
  }

  @Override
  public void replaceManifest(long step, byte[] manifest) throws IOException {
    write(step, MANIFEST, manifest);
  }

  private void write(long step, String file, byte[] content) throws IOException {
    try (var out = create(step, file)) {
      for (int at = 0; at < content.length; ) { // The JDK copies each piece to native memory first.
        at += out.write(ByteBuffer.wrap(content, at, Math.min(PIECE_BYTES, content.length - at)));
      }
      out.finish();
    }
  }

  private void copy(long step, String from, String to) throws IOException {
    try (var file = open(step, from)) {
      var content = new byte[Math.toIntExact(file.sizeBytes())];
      file.read(0, MemorySegment.ofArray(content));
      write(step, to, content);
    }
  }

  @Override
  public void setAside(long step) throws IOException {
    if (committed(step)) {
      copyManifestAside(step, Set.of());
      remove(step, MANIFEST::equals);
      settle(step);
    }
  }

  /**
   * A damaged manifest does not say which shards are its own, so it keeps all that may be.
   *
   * @param successor the shards of the checkpoint that takes its place
   */
  private void copyManifestAside(long step, Set<String> successor) throws IOException {
    Stream<String> shards;
    try {
      shards = CheckpointReader.manifest(this, step).files().stream();
    } catch (DamagedCheckpointException damaged) {
      var files = files(step);
      shards = files.stream().map(Stored::file).filter(SetAside.holds(files).negate());
    }
    var all = seriesOf(shards);
    all.removeAll(seriesOf(successor.stream()));
    for (var series : all) {
      copy(step, MANIFEST, StorageNames.setAside(series));
    }
  }

  private static Set<String> seriesOf(Stream<String> shards) {
    return shards
        .flatMap(shard -> StorageNames.seriesOf(shard).stream())
        .collect(Collectors.toCollection(TreeSet::new));
  }

  @Override
  public void bringBack(SetAside checkpoint) throws IOException {
    long step = checkpoint.step();
    if (committed(step)) {
      throw new IOException("checkpoint exists: step=" + step + " place=" + place(step));
    }
    var manifest = StorageNames.setAside(checkpoint.series());
    copy(step, manifest, MANIFEST);
    remove(step, manifest::equals);
    settle(step);
  }

  @Override
  public void mark(long step, Mark mark, boolean isSet) throws IOException {
    for (var series : seriesOf(CheckpointReader.manifest(this, step).files().stream())) {
      if (isSet) {
        write(step, mark.file(series), new byte[] {'\n'});
      } else {
        remove(step, mark.file(series)::equals);
      }
    }
  }

  @Override
  public void deleteSetAside(SetAside checkpoint) throws IOException {
    long step = checkpoint.step();
    // After a crash while it was set aside, its shards are still those of the step's checkpoint.
    Set<String> used = committed(step) ? CheckpointReader.manifest(this, step).files() : Set.of();
    var manifest = StorageNames.setAside(checkpoint.series());
    Predicate<String> own = name -> SetAside.isOf(checkpoint.series(), name);
    remove(step, own.and(name -> !name.equals(manifest) && !used.contains(name)));
    remove(step, manifest::equals); // last, so that a list shows what a crash leaves
    tidy(step);
  }

  /** A group that comes later has another history, or has made good what was damaged. */
  private void requireReplaceable(long step, OptionalLong by) throws IOException {
    var held = committedBy(step);
    if (held.isPresent() && by.orElse(-1) <= held.getAsLong()) {
      throw new IOException(
          "checkpoint exists: step="
              + step
              + " generation="
              + held.getAsLong()
              + " place="
              + place(step)
              + "; it stays, and only a later generation takes its place");
    }
  }

  /** Empty: it is no checkpoint, or nobody can read it. */
  private OptionalLong committedBy(long step) throws IOException {
    try {
      return OptionalLong.of(CheckpointReader.manifest(this, step).generation());
    } catch (NoSuchFileException | DamagedCheckpointException none) {
      return OptionalLong.empty();
    }
  }

  private void requireAll(long step, Set<String> files) throws IOException {
    var missing = files.stream().sorted().collect(Collectors.toList());
    missing.removeAll(files(step).stream().map(Stored::file).toList());
    if (!missing.isEmpty()) {
      throw new IOException(
          "cannot commit checkpoint: step="
              + step
              + " place="
              + place(step)
              + " missing="
              + missing
              + "; every shard must be finished first");
    }
  }

  private boolean committed(long step) throws IOException {
    return files(step).stream().anyMatch(f -> f.file().equals(MANIFEST));
  }

  @Override
  public void delete(long step) throws IOException {
    remove(step, MANIFEST::equals);
    settle(step); // before the first shard goes
    abandon(step, name -> true);
    remove(step, SetAside.holds(files(step)).negate());
    tidy(step);
  }

  @Override
  public List<Long> removeUncommitted(long beforeStep) throws IOException {
    var removed = new ArrayList<Long>();
    for (long step : begun()) {
      if (step >= beforeStep) {
        continue;
      }
      var files = files(step);
      var names = files.stream().map(Stored::file).toList();
      if (!names.isEmpty() && names.stream().allMatch(SetAside.holds(files))) {
        abandon(step, name -> true);
      } else if (!names.contains(MANIFEST)) {
        delete(step);
        removed.add(step);
      }
    }
    return removed;
  }

  // ---- names, for subclasses

  /** Of a step's files, below the root. */
  protected static String directoryName(long step) {
    return StorageNames.step(step);
  }

  /** Empty: the name of something else. */
  protected static OptionalLong stepOf(String directoryName) {
    return StorageNames.stepOf(directoryName);
  }

  /** Whether a finished file is one that is written here. */
  protected static boolean ours(String file) {
    return StorageNames.finished(file);
  }
}
