<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>dev.muster</groupId><artifactId>muster-parent</artifactId><version>0.1.0-SNAPSHOT</version></parent>
  <artifactId>muster-simulator</artifactId>
  <name>Muster simulator</name>
  <description>The same cores under virtual time</description>

  <dependencies>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-protocol</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-agent</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-gangs</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-master</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-raft</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-planner</artifactId></dependency>
    <dependency><groupId>ch.qos.logback</groupId><artifactId>logback-classic</artifactId><scope>test</scope></dependency>
  </dependencies>

  <profiles>
    <profile><!-- a build without tests, as the muster command makes it, has no jar of the fixtures -->
      <id>tests</id>
      <activation><property><name>maven.test.skip</name><value>!true</value></property></activation>
      <dependencies>
        <dependency><groupId>dev.muster</groupId><artifactId>muster-protocol</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
