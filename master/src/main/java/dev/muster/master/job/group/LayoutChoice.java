package dev.muster.master.job.group;

import dev.muster.master.job.state.JobView;
import dev.muster.protocol.topology.Mesh;
import dev.muster.protocol.topology.SmallerMeshes;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;

/**
 * In which layout a group goes on: the job's own, or another one where that gives more ranks work.
 * Which one follows from the number of ranks, see {@link SmallerMeshes}.
 */
public final class LayoutChoice {
  /** A rank has to hold more of the model there: after so many groups that never trained it is. */
  private static final int STILLBORN_MAX = 2;

  private final JobView job;
  private final transient SmallerMeshes smaller; // never changes
  private int fewestParts = 1;
  private int stillborn; // in a row
  private int kept; // ranks whose layout is the only one; 0: any

  /** Creates the layout choice for the groups of one job. */
  public LayoutChoice(JobView job) {
    this.job = job;
    var spec = job.spec();
    var settings = new HashMap<>(spec.worker().settings());
    if (!job.config().trainsMeanwhile() || !spec.checkpoint().saves()) {
      settings.remove(SmallerMeshes.SETTING);
    }
    this.smaller = SmallerMeshes.of(settings);
  }

  /** Whether the job may go on in another layout than its own. */
  boolean any() {
    return smaller.any();
  }

  /** Empty: the job's own. */
  Optional<Mesh> other(int ranks) {
    return smaller.with(ranks);
  }

  /** Describes the layout for this number of ranks to users; empty: the job's own. */
  String words(int ranks) {
    return smaller.words(ranks);
  }

  /** Whether members of a group of the one size hold other parts in one of the other size. */
  boolean differ(int ranks, int others) {
    return !other(ranks).equals(other(others));
  }

  /**
   * Sizes that a group could have now, one for each kind of layout; none: no group can form.
   *
   * @param present workers that are there, all that are wanted at most
   */
  List<Integer> sizes(int present) {
    if (kept > 0) {
      return IntStream.iterate(present, size -> size > 0, size -> size - 1)
          .filter(size -> other(size).isPresent() || job.config().sizes().atMost(size) == size)
          .filter(size -> size >= job.spec().minWorkers() && !differ(size, kept))
          .limit(1)
          .boxed()
          .toList();
    }
    return smaller.sizes(present, job.spec().minWorkers(), fewestParts);
  }

  /** Whether there is only one layout that groups may have. */
  boolean stays() {
    return kept > 0;
  }

  /** From now on only the layout that so many ranks have. */
  void stay(int ranks) {
    kept = ranks;
  }

  /** A group of so many has made steps. */
  void trains() {
    stillborn = 0;
  }

  /** A group of so many has ended before it made a step, as if no rank had room for its part. */
  void neverTrained(int ranks) {
    var mesh = other(ranks);
    if (mesh.isPresent() && ++stillborn == STILLBORN_MAX) {
      fewestParts = SmallerMeshes.parts(mesh.get()) + 1;
      stillborn = 0;
    }
  }
}
