<configuration>
  <!-- the service's standard output is its log file; a command at a terminal shows warnings only -->
  <appender name="out" class="ch.qos.logback.core.ConsoleAppender">
    <target>System.err</target>
    <encoder><pattern>%d{yyyy-MM-dd'T'HH:mm:ss.SSSX} %-5level %logger{0}: %msg%n</pattern></encoder>
  </appender>
  <logger name="org.apache.pekko" level="WARN"/>
  <logger name="io.microraft" level="ERROR"/>
  <root level="${muster.log.level:-WARN}"><appender-ref ref="out"/></root>
</configuration>
