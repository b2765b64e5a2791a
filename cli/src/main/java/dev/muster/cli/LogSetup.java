package dev.muster.cli;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.spi.Configurator;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.classic.spi.ThrowableProxyUtil;
import ch.qos.logback.core.ConsoleAppender;
import ch.qos.logback.core.LayoutBase;
import ch.qos.logback.core.encoder.LayoutWrappingEncoder;
import ch.qos.logback.core.spi.ContextAwareBase;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;

/**
 * Logs to standard error, which is the log file of a master or an agent, from the level in the
 * property {@code muster.log.level} (default: WARN). In code, since reading XML would cost every
 * process of a run a tenth of a second. A file of Logback's that the user names takes its place.
 */
public final class LogSetup extends ContextAwareBase implements Configurator {
  private static final String LEVEL = "muster.log.level";

  @Override
  public ExecutionStatus configure(LoggerContext logs) {
    if (configuredByFile()) {
      return ExecutionStatus.INVOKE_NEXT_IF_ANY;
    }
    var encoder = new LayoutWrappingEncoder<ILoggingEvent>();
    encoder.setContext(logs);
    encoder.setLayout(new Line());
    encoder.start();
    var out = new ConsoleAppender<ILoggingEvent>();
    out.setContext(logs);
    out.setTarget("System.err");
    out.setEncoder(encoder);
    out.start();
    var root = logs.getLogger(org.slf4j.Logger.ROOT_LOGGER_NAME);
    root.setLevel(Level.toLevel(System.getProperty(LEVEL), Level.WARN));
    root.addAppender(out);
    logs.getLogger("org.apache.pekko").setLevel(Level.WARN);
    logs.getLogger("io.microraft").setLevel(Level.ERROR);
    return ExecutionStatus.DO_NOT_INVOKE_NEXT_IF_ANY;
  }

  /** A trainer's {@code logback.xml} is not meant for the masters and agents that run it. */
  private static boolean configuredByFile() {
    var classPath = LogSetup.class.getClassLoader();
    return System.getProperty("logback.configurationFile") != null
        || classPath.getResource("logback-test.xml") != null
        || System.getProperty(LEVEL) == null && classPath.getResource("logback.xml") != null;
  }

  /** Time, level, class, message, and the stack trace if there is one. */
  static final class Line extends LayoutBase<ILoggingEvent> {
    private static final DateTimeFormatter TIME =
        DateTimeFormatter.ofPattern("yyyy-MM-dd'T'HH:mm:ss.SSSX").withZone(ZoneId.systemDefault());

    @Override
    public String doLayout(ILoggingEvent event) {
      var level = event.getLevel().toString();
      var logger = event.getLoggerName();
      var thrown = event.getThrowableProxy();
      return TIME.format(event.getInstant())
          + (level.length() < 5 ? " " + level + "  " : " " + level + " ")
          + logger.substring(logger.lastIndexOf('.') + 1)
          + ": "
          + event.getFormattedMessage()
          + "\n"
          + (thrown == null ? "" : ThrowableProxyUtil.asString(thrown));
    }
  }
}
