package dev.muster.benchmarks.failover;

import static dev.muster.benchmarks.harness.Figures.format;

import dev.muster.protocol.run.Event;
import java.util.List;

/**
 * What came of a time in which nothing was lost: whatever was given up then was only busy.
 *
 * @param minutes that it took
 * @param load average of the machine, mean of those minutes
 * @param cores number of cores of the machine
 * @param events the run's events during these minutes
 */
public record Vigil(long minutes, double load, int cores, List<Event> events) {
  /** How many nodes were given up. */
  public long falseVerdicts() {
    return count("node.lost");
  }

  /** How many groups ended. */
  public long groupsEnded() {
    return count("generation.revoked");
  }

  private long count(String topic) {
    return events.stream().filter(event -> event.topic().equals(topic)).count();
  }

  /** For people. */
  @Override
  public String toString() {
    return format(
        "nothing is lost for %d min, load average %.0f on %d cores: nodes given up: %d, groups"
            + " ended: %d; another master took over %d times, %d links ended",
        minutes,
        load,
        cores,
        falseVerdicts(),
        groupsEnded(),
        count("master.resumed"),
        count("node.suspect"));
  }
}
