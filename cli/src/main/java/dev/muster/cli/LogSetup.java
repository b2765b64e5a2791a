package dev.muster.cli;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.spi.Configurator;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.classic.spi.ThrowableProxyUtil;
import ch.qos.logback.core.ConsoleAppender;
import ch.qos.logback.core.FileAppender;
import ch.qos.logback.core.Layout;
import ch.qos.logback.core.LayoutBase;
import ch.qos.logback.core.encoder.Encoder;
import ch.qos.logback.core.encoder.LayoutWrappingEncoder;
import ch.qos.logback.core.spi.ContextAwareBase;
import java.nio.file.Path;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import org.slf4j.LoggerFactory;

/**
 * Logs to standard error, which is the log file of a master or an agent, from the level in the
 * property {@code muster.log.level} (default: WARN). In code, since reading XML would cost every
 * process of a run a tenth of a second. A file of Logback's that the user names takes its place.
 */
public final class LogSetup extends ContextAwareBase implements Configurator {
  private static final String LEVEL = "muster.log.level";
  private static final String CONSOLE = "muster.console";

  /** Which of several masters leads is not an event of the job, but an operator needs to see it. */
  private static final String LEADERSHIP = ".LeaderTracker";

  @Override
  public ExecutionStatus configure(LoggerContext logs) {
    if (configuredByFile()) {
      return ExecutionStatus.INVOKE_NEXT_IF_ANY;
    }
    var out = new ConsoleAppender<ILoggingEvent>();
    out.setContext(logs);
    out.setTarget("System.err");
    out.setName(CONSOLE);
    out.setEncoder(encoder(logs, new Line()));
    out.start();
    var root = logs.getLogger(org.slf4j.Logger.ROOT_LOGGER_NAME);
    root.setLevel(Level.toLevel(System.getProperty(LEVEL), Level.WARN));
    root.addAppender(out);
    logs.getLogger("org.apache.pekko").setLevel(Level.WARN);
    logs.getLogger("io.microraft").setLevel(Level.ERROR);
    return ExecutionStatus.DO_NOT_INVOKE_NEXT_IF_ANY;
  }

  /**
   * Appends the log to this file; standard error keeps warnings, errors and changes of the leading
   * master. Does nothing if the user configured Logback, or if the file cannot be opened.
   */
  static void toFile(Path file) {
    if (!(LoggerFactory.getILoggerFactory() instanceof LoggerContext logs)) {
      return;
    }
    var root = logs.getLogger(org.slf4j.Logger.ROOT_LOGGER_NAME);
    if (!(root.getAppender(CONSOLE) instanceof ConsoleAppender<ILoggingEvent> console)) {
      return;
    }
    var all = new FileAppender<ILoggingEvent>();
    all.setContext(logs);
    all.setFile(file.toString());
    all.setEncoder(encoder(logs, new Line()));
    all.start();
    if (all.isStarted()) {
      root.addAppender(all);
      console.setEncoder(encoder(logs, new Notice()));
    }
  }

  private static Encoder<ILoggingEvent> encoder(LoggerContext logs, Layout<ILoggingEvent> layout) {
    var encoder = new LayoutWrappingEncoder<ILoggingEvent>();
    encoder.setContext(logs);
    encoder.setLayout(layout);
    encoder.start();
    return encoder;
  }

  /** A trainer's {@code logback.xml} is not meant for the masters and agents that run it. */
  private static boolean configuredByFile() {
    var classPath = LogSetup.class.getClassLoader();
    return System.getProperty("logback.configurationFile") != null
        || classPath.getResource("logback-test.xml") != null
        || System.getProperty(LEVEL) == null && classPath.getResource("logback.xml") != null;
  }

  /** What a user has to see, in the form of the run's other lines; nothing for the rest. */
  static final class Notice extends LayoutBase<ILoggingEvent> {
    private static final DateTimeFormatter TIME =
        DateTimeFormatter.ofPattern("HH:mm:ss.SSS").withZone(ZoneId.systemDefault());

    @Override
    public String doLayout(ILoggingEvent event) {
      var level = event.getLevel();
      if (!level.isGreaterOrEqual(Level.WARN) && !event.getLoggerName().endsWith(LEADERSHIP)) {
        return "";
      }
      var thrown = event.getThrowableProxy();
      return TIME.format(event.getInstant())
          + (level == Level.ERROR ? "  error: " : level == Level.WARN ? "  warning: " : "  ")
          + event.getFormattedMessage()
          + (thrown == null ? "" : " (" + thrown.getClassName() + ": " + thrown.getMessage() + ")")
          + "\n";
    }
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
