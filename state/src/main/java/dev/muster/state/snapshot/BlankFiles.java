package dev.muster.state.snapshot;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;

/**
 * Snapshot files in shared memory whose pages are allocated before copies from other hosts arrive
 * in them. Fresh pages cost more than the transfer itself. A blank file has the name of an
 * unfinished snapshot, so no reader finds it. Thread-safe.
 */
public final class BlankFiles {
  private static final String PREFIX = "blank-";

  private final SnapshotPlaces places;

  /** Fair, so that a copy that arrives waits for one piece at most. */
  private final Lock lock = new ReentrantLock(true);

  private final List<SnapshotFile> files = new ArrayList<>();
  private int wanted;
  private int created;

  /** Removes the blank files that a killed process has left. */
  public BlankFiles(SnapshotPlaces places) {
    this.places = places;
    SnapshotPlaces.list(places.shared()).stream()
        .filter(file -> file.getFileName().toString().matches(PREFIX + "[0-9]+\\.snap\\.new"))
        .forEach(SnapshotPlaces::delete);
  }

  /** Sets how many copies will arrive that have no file yet. */
  public void expect(int count) {
    lock.lock();
    wanted = count;
    lock.unlock();
  }

  /**
   * Returns when the expected files are ready, used or discarded. One thread at a time.
   *
   * @param buffers how many buffers of each file get their pages
   * @param bytes of one snapshot
   * @throws IllegalStateException there is no space; the prepared files stay
   */
  public void prepare(int buffers, long bytes) {
    for (int buffer = 0; buffer < buffers; buffer++) {
      int number = buffer;
      while (locked(() -> takePiece(number, bytes))) {}
    }
  }

  /** Returns false if this buffer has all its pages in each file. */
  private boolean takePiece(int number, long bytes) {
    if (files.size() < wanted) {
      var path = SnapshotPlaces.fresh(SnapshotPlaces.file(places.shared(), PREFIX + created++));
      files.add(SnapshotFile.create(path, Rotation.ROOM_FACTOR * bytes, SnapshotFile.CLOCK));
      return true;
    }
    for (var file : files) {
      var buffer = file.buffers().get(number);
      long goal = Math.min(bytes, file.room());
      if (buffer.takenBytes() < goal) {
        file.take(buffer, Math.min(goal, buffer.takenBytes() + SnapshotSpace.PIECE_BYTES));
        return true;
      }
    }
    return false;
  }

  /**
   * Moves a blank file for snapshots of about this size to the path, and returns whether there was
   * such a file.
   */
  boolean moveTo(Path path, long bytes) {
    return locked(() -> {
      var fitting = files.stream().filter(file -> fits(file, bytes)).findFirst();
      wanted--;
      fitting.ifPresent(files::remove);
      return fitting.isPresent() && moved(fitting.get(), path);
    });
  }

  /** A far smaller snapshot would keep pages that it never uses. */
  private static boolean fits(SnapshotFile file, long bytes) {
    return bytes <= file.room() && 2 * bytes >= file.room() / Rotation.ROOM_FACTOR;
  }

  private static boolean moved(SnapshotFile file, Path path) {
    try (file) {
      Files.move(file.path(), path, StandardCopyOption.ATOMIC_MOVE);
      return true;
    } catch (IOException deleted) {
      return false;
    }
  }

  /**
   * Frees the memory of all files, and returns whether there were any.
   *
   * @throws UncheckedIOException a file cannot be deleted
   */
  public boolean discard() {
    return locked(() -> {
      wanted = 0;
      boolean hadAny = !files.isEmpty();
      while (!files.isEmpty()) {
        try (var file = files.removeLast()) {
          SnapshotPlaces.delete(file.path());
        }
      }
      return hadAny;
    });
  }

  private boolean locked(BooleanSupplier work) {
    lock.lock();
    try {
      return work.getAsBoolean();
    } finally {
      lock.unlock();
    }
  }
}
