package dev.muster.worker.host;

import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.CheckpointReader;
import dev.muster.state.storage.CheckpointStorage;
import dev.muster.state.storage.Manifest;
import dev.muster.state.storage.SetAside;
import dev.muster.state.storage.SmallFiles;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * What a rewind changes in the checkpoint location of a stopped run. Each method may be called
 * again after an interruption.
 *
 * @param place folder or URI
 * @param step the step from which the run is to resume; 0 to start over
 * @param returning the checkpoint of that step, if it has been set aside
 */
public record Rewind(String place, long step, Optional<SetAside> returning) {
  /**
   * This file is among the {@link SmallFiles} of a location in which a run has ever been rewound.
   */
  public static final String DONE = "rewound";

  private static final String STARTS = GenerationStarts.FILE;
  private static final String DOUBTS = GenerationStarts.DOUBTS;
  private static final String NOTES = StoredNotes.FOLDER;
  private static final Pattern STEP = Pattern.compile("steps? ([0-9]{1,18})");

  /**
   * Sets aside every checkpoint that the run could prefer to the step's checkpoint.
   *
   * @param highestGeneration the run's highest generation, if its storage may not show it;
   *     otherwise 0
   * @param doubts those doubts about the run's result that its storage lacks
   * @return the steps that were set aside
   */
  public List<Long> apply(long highestGeneration, List<String> doubts) throws IOException {
    var storage = Storages.open(place);
    final var steps = setAside(storage);
    // A later group with the same number must not complete a checkpoint with these shards.
    storage.removeUncommitted(Long.MAX_VALUE);
    if (returning.isPresent()) {
      storage.bringBack(returning.get());
    }
    var files = Storages.smallFiles(place);
    long savedBy = step == 0 ? 0 : generationOf(storage);
    write(files, STARTS, starts(read(files, STARTS), savedBy, highestGeneration));
    var all = Stream.concat(read(files, DOUBTS).stream(), doubts.stream());
    var left =
        all.map(doubt -> doubt.replaceAll("\\R", " ")).filter(doubt -> concerns(doubt, step));
    write(files, DOUBTS, left.distinct().toList());
    write(files, DONE, List.of("" + step));
    return steps;
  }

  /**
   * Gives a location with a copy of another run's checkpoint that run's doubts about the step, and
   * the batches that the run skips.
   *
   * @return false if this user may not read them
   */
  public boolean inherit(String source) throws IOException {
    boolean isReadable = true;
    for (var name : List.of(STARTS, DOUBTS)) {
      try {
        write(Storages.smallFiles(place), name, read(Storages.smallFiles(source), name));
      } catch (AccessDeniedException ofAnotherUser) {
        isReadable = false; // the checkpoint alone is enough to train on
      }
    }
    apply(0, List.of());
    return isReadable;
  }

  /**
   * Returns the lines of {@link GenerationStarts} with which the next generation begins at the
   * step, even if that step was rolled back.
   */
  private List<String> starts(List<String> recorded, long savedBy, long highestGeneration) {
    var lines = new ArrayList<String>();
    long highest = Math.max(savedBy, highestGeneration);
    var skipped = "";
    for (var line : recorded) {
      var words = line.split(" ", 3);
      long generation = Long.parseLong(words[0]);
      if (generation <= savedBy && Long.parseLong(words[1]) < step) {
        lines.add(words[0] + " " + words[1]);
      }
      highest = Math.max(highest, generation);
      skipped = words.length > 2 && step > 0 ? " " + words[2] : "";
    }
    lines.add((highest + 1) + " " + step + skipped);
    return lines;
  }

  private static List<String> read(SmallFiles files, String name) throws IOException {
    return new String(files.read(name).orElse(new byte[0]), StandardCharsets.UTF_8)
        .lines()
        .toList();
  }

  private static void write(SmallFiles files, String name, List<String> lines) throws IOException {
    var text = lines.stream().map(line -> line + "\n").collect(Collectors.joining());
    files.write(name, text.getBytes(StandardCharsets.UTF_8));
  }

  private List<Long> setAside(CheckpointStorage storage) throws IOException {
    var catalog = new Catalog(storage);
    boolean all = step == 0 || returning.isPresent();
    long savedBy = all ? 0 : generationOf(storage);
    // Ranks prefer the earlier step of a later generation.
    var preferred =
        all
            ? List.<Long>of()
            : catalog.outlines(Integer.MAX_VALUE, -1).readable().stream()
                .filter(manifest -> manifest.generation() > savedBy)
                .map(Manifest::step)
                .toList();
    var steps = new ArrayList<Long>();
    for (var entry : catalog.list()) {
      if (entry.complete() && (all || entry.step() > step || preferred.contains(entry.step()))) {
        storage.setAside(entry.step());
        steps.add(entry.step());
      }
    }
    return steps;
  }

  private long generationOf(CheckpointStorage storage) throws IOException {
    try (var reader = CheckpointReader.open(storage, step)) {
      return reader.manifest().generation();
    }
  }

  /**
   * Returns whether a doubt may concern the state of a step. It does unless it names only later
   * steps.
   */
  static boolean concerns(String doubt, long step) {
    var first = STEP.matcher(doubt).results().mapToLong(at -> Long.parseLong(at.group(1))).min();
    return step > 0
        && (first.isPresent() ? first.getAsLong() <= step : !doubt.contains("last step"));
  }

  /**
   * Returns whether a note of the ranks still holds after a rewind. Notes about the job and its
   * output folders do. All other notes are about how far training has come.
   */
  public boolean keeps(String note) {
    return step > 0 && note.matches("footprint.*|job-.*|earlier-checkpoints\\.json");
  }

  /** Copies the notes that still hold to a named run's new id. */
  public void carryNotes(String formerId, String id) throws IOException {
    var files = Storages.smallFiles(place);
    var former = StoredNotes.prefixOf(formerId);
    for (var file : files.list(NOTES)) {
      var note = file.startsWith(former) ? file.substring(former.length()) : "";
      var content = keeps(note) ? files.read(NOTES + "/" + file) : Optional.<byte[]>empty();
      if (content.isPresent()) {
        files.write(NOTES + "/" + StoredNotes.prefixOf(id) + note, content.get());
      }
    }
  }
}
