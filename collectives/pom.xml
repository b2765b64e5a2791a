<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>dev.muster</groupId><artifactId>muster-parent</artifactId><version>0.1.0-SNAPSHOT</version></parent>
  <artifactId>muster-collectives</artifactId>
  <name>Muster collectives</name>
  <description>Moves bytes between ranks; knows no actors</description>

  <properties>
    <test.jit/>
  </properties>

  <dependencies>
    <!-- only for protocol.auth; ArchitectureTest checks that -->
    <dependency><groupId>dev.muster</groupId><artifactId>muster-protocol</artifactId></dependency>
    <dependency><groupId>org.agrona</groupId><artifactId>agrona</artifactId></dependency>
    <dependency><groupId>org.bytedeco</groupId><artifactId>cuda</artifactId></dependency>
    <dependency><groupId>org.bytedeco</groupId><artifactId>cuda</artifactId><version>${cuda.version}</version><classifier>${native.classifier}</classifier></dependency>
    <dependency><groupId>org.bytedeco</groupId><artifactId>javacpp</artifactId></dependency>
    <dependency><groupId>org.bytedeco</groupId><artifactId>javacpp</artifactId><version>${javacpp.version}</version><classifier>${native.classifier}</classifier></dependency>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-api</artifactId></dependency>
  </dependencies>

  <build>
    <testResources>
      <!-- into the folder where tests of NCCL build what stands for GPUs: it must be there before their JVM starts -->
      <testResource><directory>src/test/c</directory><targetPath>${project.build.directory}/fake-gpus</targetPath></testResource>
      <testResource><directory>src/test/resources</directory></testResource>
    </testResources>
    <plugins>
      <plugin><!-- the stand-ins for GPUs serve the worker's tests, too -->
        <groupId>org.apache.maven.plugins</groupId><artifactId>maven-jar-plugin</artifactId>
        <executions>
          <execution><goals><goal>test-jar</goal></goals></execution>
        </executions>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId><artifactId>maven-surefire-plugin</artifactId>
        <configuration>
          <environmentVariables><LD_LIBRARY_PATH>${project.build.directory}/fake-gpus</LD_LIBRARY_PATH></environmentVariables>
        </configuration>
      </plugin>
    </plugins>
  </build>
</project>
