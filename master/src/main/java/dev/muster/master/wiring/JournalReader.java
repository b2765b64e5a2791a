package dev.muster.master.wiring;

import dev.muster.worker.actor.Journal;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiFunction;

/**
 * What becomes of a journal when a master starts.
 *
 * @param <E> events of the core that the master hosts
 */
interface JournalReader<E> {
  /** The next entry, oldest first; of those before one that begins the journal some may come. */
  void read(Object entry);

  /** There are no more: makes the core's shell and first events. After all others. */
  JobHost.Hosted<E> end(Journal journal);

  /** All of them at once. */
  static <E> JournalReader<E> all(BiFunction<Journal, List<Object>, JobHost.Hosted<E>> job) {
    var entries = new ArrayList<>();
    return new JournalReader<>() {
      @Override
      public void read(Object entry) {
        entries.add(entry);
      }

      @Override
      public JobHost.Hosted<E> end(Journal journal) {
        return job.apply(journal, List.copyOf(entries));
      }
    };
  }
}
