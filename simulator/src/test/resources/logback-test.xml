<configuration>
  <appender name="STDERR" class="ch.qos.logback.core.ConsoleAppender">
    <target>System.err</target>
    <encoder><pattern>%d{HH:mm:ss.SSS} %-5level %logger{20} - %msg%n</pattern></encoder>
  </appender>
  <!-- masters in virtual time tell of each power and leader that a history takes away -->
  <logger name="io.microraft" level="OFF"/>
  <logger name="dev.muster.master.wiring.LeaderTracker" level="ERROR"/>
  <root level="WARN"><appender-ref ref="STDERR"/></root>
</configuration>
