<configuration>
  <appender name="errors" class="ch.qos.logback.core.ConsoleAppender">
    <target>System.err</target>
    <encoder><pattern>%level %logger: %message %exception{1}%n</pattern></encoder>
  </appender>
  <logger name="org.apache.catalina" level="ERROR"/> <!-- it warns on a slow machine -->
  <root level="WARN"><appender-ref ref="errors"/></root>
</configuration>
