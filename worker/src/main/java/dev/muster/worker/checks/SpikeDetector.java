package dev.muster.worker.checks;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;

/**
 * Tells a jump of the loss from its usual noise, by the same rule as {@code spike_detector.py}.
 * Pure.
 *
 * <p>The level is the median of recent losses. A spike rises above it by more than the noise and
 * the largest earlier rises explain, and by a tenth of the first losses at least. Spikes stay out
 * of the history, until so many have come that they are the new level.
 */
final class SpikeDetector {
  private static final int HISTORY = 128;
  private static final int RECENT = 16;
  private static final int JUDGED_FROM = 2 * RECENT;
  private static final int SPIKES_UNTIL_NEW_LEVEL = 32;
  private static final double DEVIATIONS = 6;
  private static final double REACH_DECAY = 1 - 1.0 / 4096;
  private static final double LEAST_SHARE = 0.1;

  private final List<Sound> history = new ArrayList<>();
  private final List<Long> episode = new ArrayList<>(); // its spiking steps
  private double reach;
  private double scale = Double.NaN;
  private long mostSamples = 1;

  private record Sound(long step, double loss, double rise) {}

  /**
   * A loss above its limit.
   *
   * @param first whether it begins an episode
   */
  record Spike(double loss, double level, double limit, boolean first) {}

  /** Returns how much history there is to judge by. */
  int experience() {
    return history.size();
  }

  /** Forgets the steps after this one, which will be done again. */
  void rewind(long step) {
    while (!history.isEmpty() && history.getLast().step > step) {
      history.removeLast();
    }
    while (!episode.isEmpty() && episode.getLast() > step) {
      episode.removeLast();
    }
  }

  /**
   * Judges the loss of the next step.
   *
   * @param samples the number of samples in the step; a short batch is noisier
   */
  Optional<Spike> observe(long step, double loss, long samples) {
    mostSamples = Math.max(mostSamples, samples);
    int size = history.size();
    if (size < JUDGED_FROM) {
      if (Double.isFinite(loss)) {
        remember(new Sound(step, loss, 0));
      }
      return Optional.empty();
    }
    double level = Math.min(median(size - RECENT, size), median(size - 2 * RECENT, size - RECENT));
    double rise = Double.isFinite(loss) ? loss - level : Double.POSITIVE_INFINITY;
    double least = LEAST_SHARE * Math.max(scale, Math.abs(level));
    double allowed = rise <= least ? least : Math.max(least, noise());
    if (rise <= allowed) { // The way down from a spike is no noise.
      remember(new Sound(step, loss, episode.isEmpty() ? rise : 0));
      return Optional.empty();
    }
    allowed *= (double) mostSamples / samples;
    if (rise <= allowed) {
      return Optional.empty();
    }
    var spike = new Spike(loss, level, level + allowed, episode.isEmpty());
    episode.add(step);
    if (episode.size() == SPIKES_UNTIL_NEW_LEVEL) {
      history.clear();
      episode.clear();
    }
    return Optional.of(spike);
  }

  private void remember(Sound sound) {
    history.add(sound);
    if (history.size() > HISTORY) {
      history.removeFirst();
    }
    int size = history.size();
    if (size == JUDGED_FROM && Double.isNaN(scale)) {
      scale = Math.abs(median(0, size));
    }
    if (size > RECENT) {
      reach = Math.max(reach * REACH_DECAY, history.get(size - 1 - RECENT).rise);
    }
    if (!episode.isEmpty()
        && size >= RECENT
        && history.get(size - RECENT).step > episode.getLast()) {
      episode.clear();
    }
  }

  /** Differences of successive losses measure the noise without the trend. */
  private double noise() {
    int older = history.size() - RECENT;
    double squares = 0;
    for (int i = 1; i < older; i++) {
      double difference = history.get(i).loss - history.get(i - 1).loss;
      squares += difference * difference;
    }
    double deviation = Math.sqrt(squares / (older - 1) / 2);
    return (DEVIATIONS * deviation + 2 * reach) * Math.max(1, HISTORY / 2.0 / older);
  }

  private double median(int from, int to) {
    double[] losses = new double[to - from];
    for (int i = 0; i < losses.length; i++) {
      losses[i] = history.get(from + i).loss;
    }
    Arrays.sort(losses);
    return (losses[losses.length / 2 - 1] + losses[losses.length / 2]) / 2;
  }
}
