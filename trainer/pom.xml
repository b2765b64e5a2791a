<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>dev.muster</groupId><artifactId>muster-parent</artifactId><version>0.1.0-SNAPSHOT</version></parent>
  <artifactId>muster-trainer</artifactId>
  <name>Muster trainer</name>
  <description>Reference trainers: a byte-level GPT on JavaCPP PyTorch and a small plain-Java model</description>

  <properties>
    <test.jit/>
  </properties>

  <dependencies>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-worker</artifactId></dependency>
    <dependency><groupId>org.bytedeco</groupId><artifactId>javacpp</artifactId></dependency>
    <dependency><groupId>org.bytedeco</groupId><artifactId>openblas</artifactId></dependency>
    <dependency><groupId>org.bytedeco</groupId><artifactId>pytorch</artifactId></dependency>
    <dependency><groupId>org.bytedeco</groupId><artifactId>javacpp</artifactId><version>${javacpp.version}</version><classifier>${native.classifier}</classifier></dependency>
    <dependency><groupId>org.bytedeco</groupId><artifactId>openblas</artifactId><version>${openblas.version}</version><classifier>${native.classifier}</classifier></dependency>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-api</artifactId></dependency>
    <dependency><groupId>ch.qos.logback</groupId><artifactId>logback-classic</artifactId><scope>test</scope></dependency>
  </dependencies>

  <profiles>
    <profile><!-- JavaCPP publishes no PyTorch for linux-arm64 -->
      <id>native-pytorch</id>
      <activation><os><arch>!aarch64</arch></os></activation>
      <dependencies>
        <dependency><groupId>org.bytedeco</groupId><artifactId>pytorch</artifactId><version>${pytorch.version}</version><classifier>${native.classifier}</classifier></dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
