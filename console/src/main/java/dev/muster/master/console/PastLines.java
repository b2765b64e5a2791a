package dev.muster.master.console;

import dev.muster.protocol.run.EventTail;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.SampleLog;
import java.io.IOException;
import java.util.HashSet;
import java.util.Iterator;
import java.util.Set;
import java.util.function.Consumer;

/**
 * Merges the lines of a run folder with those of the {@link RecordArchive}, in the order of time.
 * Both have the lines of this node's earlier masters, which count once.
 */
final class PastLines {
  private final Source samples;
  private final Source stored;
  private final Consumer<RecordLine> reader;
  private final Set<RecordLine> folderLinesOfMoment = new HashSet<>();
  private long moment;

  private static final class Source {
    private final Iterator<RecordLine> remaining;
    private RecordLine next; // null: there is no more

    Source(Iterator<RecordLine> lines) {
      remaining = lines;
      take();
    }

    long atEpochMillis() {
      return next == null ? Long.MAX_VALUE : next.atEpochMillis();
    }

    RecordLine take() {
      var taken = next;
      next = remaining.hasNext() ? remaining.next() : null;
      return taken;
    }
  }

  private PastLines(Source samples, Source stored, Consumer<RecordLine> reader) {
    this.samples = samples;
    this.stored = stored;
    this.reader = reader;
  }

  /** Passes on all lines. The events are read piece by piece, since there may be millions. */
  static void read(RunFolder folder, Iterator<RecordLine> archived, Consumer<RecordLine> reader)
      throws IOException {
    var samples = new SampleLog(folder.history()).read().stream().map(RecordLine::of).iterator();
    var past = new PastLines(new Source(samples), new Source(archived), reader);
    new EventTail(folder.events())
        .readAll(event -> {
          past.before(event.atEpochMillis());
          past.passFromFolder(RecordLine.of(event));
        });
    past.before(Long.MAX_VALUE);
  }

  private void before(long epochMillis) {
    while (Math.min(samples.atEpochMillis(), stored.atEpochMillis()) < epochMillis) {
      if (samples.atEpochMillis() <= stored.atEpochMillis()) {
        passFromFolder(samples.take());
      } else {
        var line = stored.take();
        if (line.atEpochMillis() >= moment && !folderLinesOfMoment.contains(line)) {
          reader.accept(line);
        }
      }
    }
  }

  private void passFromFolder(RecordLine line) {
    if (line.atEpochMillis() > moment) {
      moment = line.atEpochMillis();
      folderLinesOfMoment.clear();
    }
    folderLinesOfMoment.add(line);
    reader.accept(line);
  }
}
