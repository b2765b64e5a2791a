package dev.muster.master.jmx;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.stream.Stream;

/**
 * What the operations of the beans ask of the master. Called by JMX threads; must return at once
 * (hand over, do not wait).
 */
public interface Operator {
  /**
   * Stops the job at a step boundary.
   *
   * @param generation the operator's view, already checked against the last snapshot; the master
   *     checks again
   */
  void stop(String job, long generation, String reason);

  /**
   * Brings a checkpoint to storage, without waiting for it.
   *
   * @return what the master says to it; fails when the master has ended
   */
  CompletionStage<Answer> checkpoint(String reason);

  /** Kills a worker, whose rank another one takes. */
  default void replace(WorkerId worker, String reason) {
    throw new UnsupportedOperationException("replace");
  }

  /** Lets a node leave the run once what it holds is saved. */
  default void drain(NodeId node, String reason) {
    throw new UnsupportedOperationException("drain");
  }

  /**
   * What a worker printed on its host, a piece of it from a byte on; empty: no more yet.
   *
   * @param errors true for the worker's standard error, false for its standard output
   * @return fails with why there is none
   */
  default CompletionStage<byte[]> output(WorkerId worker, boolean errors, long from) {
    return CompletableFuture.failedStage(new UnsupportedOperationException("output"));
  }

  /**
   * Where the threads of a worker are, Java's or Python's.
   *
   * @return fails with why nothing is known
   */
  default CompletionStage<byte[]> stack(WorkerId worker) {
    throw new UnsupportedOperationException("stack");
  }

  /**
   * Lets the job rest after its step, or go on.
   *
   * @return what the master says to it
   */
  default CompletionStage<Answer> pause(boolean on, String reason) {
    throw new UnsupportedOperationException("pause");
  }

  /** Changes the size of a job that goes on. */
  default CompletionStage<Answer> resize(int workers, int spares, String reason) {
    throw new UnsupportedOperationException("resize");
  }

  /**
   * Replaces the workers by new processes after their step.
   *
   * @param arguments for their program; null keeps them
   * @param settings that change
   */
  default CompletionStage<Answer> reload(
      List<String> arguments, Map<String, String> settings, String reason) {
    throw new UnsupportedOperationException("reload");
  }

  /** Returns what is wrong with the JSON that a reload was read from; empty if nothing is. */
  static Optional<String> malformedReload(List<?> arguments, Map<?, ?> settings) {
    boolean text =
        Stream.concat(
                Stream.ofNullable(arguments).flatMap(List::stream), settings.values().stream())
            .allMatch(String.class::isInstance);
    return text ? Optional.empty() : Optional.of("each argument and each setting must be a string");
  }

  /** Lets a node stay in the run without ranks, or have some again. */
  default CompletionStage<Answer> rest(NodeId node, boolean on, String reason) {
    throw new UnsupportedOperationException("rest");
  }

  /** Makes a new token for hosts that join; the former is not taken any more. */
  default CompletionStage<Answer> rotateToken(String reason) {
    throw new UnsupportedOperationException("rotateToken");
  }

  /** Withdraws the token: no new host can join until there is another one. */
  default CompletionStage<Answer> withdrawToken(String reason) {
    throw new UnsupportedOperationException("withdrawToken");
  }

  /**
   * The reply to a request.
   *
   * @param text what is being done, or why nothing is
   */
  record Answer(boolean accepted, String text) {}
}
