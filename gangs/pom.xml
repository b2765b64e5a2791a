<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>dev.muster</groupId><artifactId>muster-parent</artifactId><version>0.1.0-SNAPSHOT</version></parent>
  <artifactId>muster-gangs</artifactId>
  <name>Muster gangs</name>
  <description>Gang scheduling of several clients on shared devices</description>

  <dependencies>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-collectives</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-link</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-state</artifactId></dependency>
    <dependency><groupId>ch.qos.logback</groupId><artifactId>logback-classic</artifactId><scope>test</scope></dependency>
  </dependencies>
</project>
