<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>dev.muster</groupId><artifactId>muster-parent</artifactId><version>0.1.0-SNAPSHOT</version></parent>
  <artifactId>muster-master</artifactId>
  <name>Muster master</name>
  <description>What decides: rendezvous, membership, recovery, and the journal of these decisions</description>

  <dependencies>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-protocol</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-link</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-worker</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-console</artifactId></dependency>
    <!-- only for Embedded, which runs an agent in the same JVM -->
    <dependency><groupId>dev.muster</groupId><artifactId>muster-agent</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-planner</artifactId></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-actor-typed_${scala.binary}</artifactId></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-cluster_${scala.binary}</artifactId></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-stream-typed_${scala.binary}</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-raft</artifactId></dependency>
    <dependency><groupId>com.h2database</groupId><artifactId>h2</artifactId></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-slf4j_${scala.binary}</artifactId></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-actor-testkit-typed_${scala.binary}</artifactId><scope>test</scope></dependency>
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
