<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>dev.muster</groupId><artifactId>muster-parent</artifactId><version>0.1.0-SNAPSHOT</version></parent>
  <artifactId>muster-state</artifactId>
  <name>Muster state</name>
  <description>The bytes of the training state: snapshots, their copies on other hosts, and checkpoints</description>

  <properties>
    <test.jit/><!-- tests move gigabytes -->
  </properties>

  <dependencies>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-protocol</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-collectives</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-link</artifactId></dependency>
    <dependency><groupId>io.aeron</groupId><artifactId>aeron-client</artifactId></dependency>
    <dependency><groupId>io.aeron</groupId><artifactId>aeron-driver</artifactId></dependency>
    <dependency><groupId>net.razorvine</groupId><artifactId>pickle</artifactId></dependency>
    <dependency><groupId>ch.qos.logback</groupId><artifactId>logback-classic</artifactId><scope>test</scope></dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin><!-- each module that is a storage runs the tests of StorageContract -->
        <groupId>org.apache.maven.plugins</groupId><artifactId>maven-jar-plugin</artifactId>
        <executions>
          <execution><goals><goal>test-jar</goal></goals></execution>
        </executions>
      </plugin>
    </plugins>
  </build>

  <profiles>
    <profile><!-- the certificates of tests; a build without tests, as the muster command makes it, has no jar of them -->
      <id>tests</id>
      <activation><property><name>maven.test.skip</name><value>!true</value></property></activation>
      <dependencies>
        <dependency><groupId>dev.muster</groupId><artifactId>muster-collectives</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
