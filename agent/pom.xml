<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>dev.muster</groupId><artifactId>muster-parent</artifactId><version>0.1.0-SNAPSHOT</version></parent>
  <artifactId>muster-agent</artifactId>
  <name>Muster agent</name>
  <description>The node agent: starts and supervises the workers of one host</description>

  <dependencies>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-gangs</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-link</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-state</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-worker</artifactId></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-actor-testkit-typed_${scala.binary}</artifactId><scope>test</scope></dependency>
    <dependency><groupId>ch.qos.logback</groupId><artifactId>logback-classic</artifactId><scope>test</scope></dependency>
  </dependencies>

  <profiles>
    <profile><!-- a build without tests, as the muster command makes it, has no jar of them -->
      <id>tests</id>
      <activation><property><name>maven.test.skip</name><value>!true</value></property></activation>
      <dependencies>
        <dependency><groupId>dev.muster</groupId><artifactId>muster-state</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
        <dependency><groupId>dev.muster</groupId><artifactId>muster-worker</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
        <dependency><groupId>dev.muster</groupId><artifactId>muster-protocol</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
