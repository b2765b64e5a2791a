package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.PatternLayout;
import ch.qos.logback.classic.spi.LoggingEvent;
import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Test;

class LogSetupTest {
  @Test
  void givenEventsOfEachLevel_whenLogged_thenLinesAreThoseOfReleasedLogs() {
    var logs = new LoggerContext();
    var released = new PatternLayout();
    released.setContext(logs);
    released.setPattern("%d{yyyy-MM-dd'T'HH:mm:ss.SSSX} %-5level %logger{0}: %msg%n");
    released.start();
    for (var level : List.of(Level.DEBUG, Level.INFO, Level.WARN, Level.ERROR)) {
      var thrown = level == Level.ERROR ? new IOException("disk", new Error("cause")) : null;
      var event =
          new LoggingEvent(
              "", logs.getLogger("a.b.Agent"), level, "n={}", thrown, new Object[] {3});
      assertThat(new LogSetup.Line().doLayout(event)).isEqualTo(released.doLayout(event));
    }
  }
}
