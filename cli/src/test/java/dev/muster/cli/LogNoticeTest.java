package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.spi.LoggingEvent;
import java.time.Instant;
import org.junit.jupiter.api.Test;

class LogNoticeTest {
  @Test
  void givenLogInFile_whenLogged_thenTheConsoleKeepsWarningsAndLeadership() {
    assertThat(shown(Level.INFO, "dev.muster.RunReport", "a step")).isEmpty();
    assertThat(shown(Level.WARN, "dev.muster.Registry", "refused"))
        .endsWith("  warning: refused\n");
    assertThat(shown(Level.INFO, "dev.muster.LeaderTracker", "leads")).endsWith("  leads\n");
  }

  private static String shown(Level level, String logger, String message) {
    var event = new LoggingEvent();
    event.setInstant(Instant.EPOCH);
    event.setLevel(level);
    event.setLoggerName(logger);
    event.setMessage(message);
    return new LogSetup.Notice().doLayout(event);
  }
}
