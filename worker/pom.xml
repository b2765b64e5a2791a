<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>dev.muster</groupId><artifactId>muster-parent</artifactId><version>0.1.0-SNAPSHOT</version></parent>
  <artifactId>muster-worker</artifactId>
  <name>Muster worker</name>
  <description>The API for trainers and the runtime of one rank: its step loop and its data</description>

  <dependencies>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-protocol</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-collectives</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-state</artifactId></dependency>
    <dependency><groupId>ch.qos.logback</groupId><artifactId>logback-classic</artifactId><scope>test</scope></dependency>
  </dependencies>

  <build>
    <testResources>
      <!-- into the folder where tests of groups on GPUs build what stands for them: it must be there before their JVM starts -->
      <testResource><directory>${project.basedir}/../collectives/src/test/c</directory><targetPath>${project.build.directory}/fake-gpus</targetPath></testResource>
      <testResource><directory>src/test/resources</directory></testResource>
    </testResources>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId><artifactId>maven-surefire-plugin</artifactId>
        <configuration>
          <environmentVariables><LD_LIBRARY_PATH>${project.build.directory}/fake-gpus</LD_LIBRARY_PATH></environmentVariables>
        </configuration>
      </plugin>
      <plugin><!-- the agent's tests start the trainers of these tests -->
        <groupId>org.apache.maven.plugins</groupId><artifactId>maven-jar-plugin</artifactId>
        <executions>
          <execution><goals><goal>test-jar</goal></goals></execution>
        </executions>
      </plugin>
    </plugins>
  </build>

  <profiles>
    <profile><!-- the stand-ins for GPUs; a build without tests, as the muster command makes it, has no jar of them -->
      <id>tests</id>
      <activation><property><name>maven.test.skip</name><value>!true</value></property></activation>
      <dependencies>
        <dependency><groupId>dev.muster</groupId><artifactId>muster-collectives</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
        <dependency><groupId>dev.muster</groupId><artifactId>muster-state</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
