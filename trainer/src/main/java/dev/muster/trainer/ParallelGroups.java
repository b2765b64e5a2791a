package dev.muster.trainer;

import static java.lang.foreign.ValueLayout.JAVA_DOUBLE;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import dev.muster.collectives.Buffer;
import dev.muster.collectives.Communicator;
import dev.muster.collectives.DType;
import dev.muster.collectives.ReduceOp;
import dev.muster.collectives.Stream;
import dev.muster.worker.Step;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.function.Function;
import java.util.stream.LongStream;

/**
 * The groups of a rank that holds a part of a model.
 *
 * @param all every rank
 * @param matrix the ranks that share each matrix
 * @param pipeline the ranks that the samples go through, first to last
 * @param window the ranks that share each window
 * @param experts the ranks that share the experts of a layer
 * @param samples the ranks that compute the same samples
 * @param same the ranks that compute with the same parameters, but for experts
 * @param sameExperts the ranks that compute with the same experts
 */
public record ParallelGroups(
    Communicator all,
    Communicator matrix,
    Communicator pipeline,
    Communicator window,
    Communicator experts,
    Communicator samples,
    Communicator same,
    Communicator sameExperts) {
  /**
   * Samples that the ranks of a copy compute together.
   *
   * @param most that any copy has; 0: the step has no more
   */
  record Round(long[] samples, int most) {}

  static ParallelGroups of(ParallelAxes axes, Communicator all) {
    if (!axes.named()) {
      var alone = all.sub(List.of(all.rank()));
      return new ParallelGroups(all, alone, alone, alone, alone, alone, all, all);
    }
    var made = new HashMap<List<String>, Communicator>();
    Function<List<String>, Communicator> along =
        names -> made.computeIfAbsent(names, _ -> all.sub(names.toArray(String[]::new)));
    return new ParallelGroups(
        all,
        along.apply(axes.matrix()),
        along.apply(axes.layers()),
        along.apply(axes.window()),
        along.apply(axes.experts()),
        along.apply(axes.samples()),
        along.apply(axes.same()),
        along.apply(axes.sameExperts()));
  }

  /**
   * The runtime gives each rank samples of its own; those who hold one copy compute all of theirs
   * together.
   *
   * @param inStep whether copies need each other in each pass, so that one without samples comes
   *     along as long as another has some
   */
  Round next(Step step, boolean inStep) {
    long[] own = together(step.next());
    return new Round(own, inStep ? most(own.length) : own.length);
  }

  private long[] together(long[] own) {
    int members = samples.worldSize();
    try (var arena = Arena.ofConfined()) {
      long most = 0;
      var counts = gathered(arena, own.length);
      for (int member = 0; member < members; member++) {
        most = Math.max(most, counts.getAtIndex(JAVA_LONG, member));
      }
      if (most == 0) {
        return new long[0];
      }
      var padded = Arrays.copyOf(own, (int) most);
      var given = gathered(arena, padded);
      var all = LongStream.builder();
      for (int member = 0; member < members; member++) {
        for (long at = 0; at < counts.getAtIndex(JAVA_LONG, member); at++) {
          all.add(given.getAtIndex(JAVA_LONG, member * most + at));
        }
      }
      return all.build().toArray();
    }
  }

  private MemorySegment gathered(Arena arena, long... own) {
    var input = arena.allocateFrom(JAVA_LONG, own);
    var output = arena.allocate(JAVA_LONG, (long) own.length * samples.worldSize());
    samples
        .allGather(new Buffer(input, DType.INT64), new Buffer(output, DType.INT64), Stream.NONE)
        .await();
    return output;
  }

  private int most(int own) {
    try (var arena = Arena.ofConfined()) {
      var count = arena.allocateFrom(JAVA_LONG, own);
      same.allReduce(new Buffer(count, DType.INT64), ReduceOp.MAX, Stream.NONE).await();
      return Math.toIntExact(count.get(JAVA_LONG, 0));
    }
  }

  /** Sums the last stage's value over all replicas and broadcasts the sum to every stage. */
  double sum(double share) {
    try (var arena = Arena.ofConfined()) {
      var memory = arena.allocate(JAVA_DOUBLE);
      memory.set(JAVA_DOUBLE, 0, share);
      var buffer = new Buffer(memory, DType.FLOAT64);
      same.allReduce(buffer);
      pipeline.broadcast(buffer, pipeline.worldSize() - 1);
      return memory.get(JAVA_DOUBLE, 0);
    }
  }
}
