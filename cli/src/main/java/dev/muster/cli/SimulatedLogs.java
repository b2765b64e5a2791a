package dev.muster.cli;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import java.util.List;
import org.slf4j.LoggerFactory;

/** Silences the logs of simulated masters, which would only clutter a report. */
public final class SimulatedLogs {
  private SimulatedLogs() {}

  /** From now on this process writes nothing of it; for commands that play drills. */
  public static void silence() {
    for (var name : List.of("io.microraft", "dev.muster.raft", "dev.muster.master.wiring")) {
      if (LoggerFactory.getLogger(name) instanceof Logger logger) {
        logger.setLevel(Level.OFF);
      }
    }
  }
}
