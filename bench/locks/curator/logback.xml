<!-- Without this file, ZooKeeper's server and client would log each request. -->
<configuration>
  <appender name="errors" class="ch.qos.logback.core.ConsoleAppender">
    <target>System.err</target>
    <encoder><pattern>%logger{0}: %message%n</pattern></encoder>
  </appender>
  <root level="error"><appender-ref ref="errors"/></root>
</configuration>
