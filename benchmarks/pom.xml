<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>dev.muster</groupId><artifactId>muster-parent</artifactId><version>0.1.0-SNAPSHOT</version></parent>
  <artifactId>muster-benchmarks</artifactId>
  <name>Muster benchmarks</name>
  <description>What ./muster bench measures, JMH benchmarks, and their result files</description>

  <properties>
    <skipTests>false</skipTests>
    <!-- real runs, which .ci/run starts -->
    <of.runs>**/kills/CampaignTest.java, **/elastic/ElasticTest.java, **/ends/EndsTest.java, **/mishaps/MishapsTest.java, **/gpu/GpuBenchTest.java, **/size/SizeBenchTest.java, **/frameworks/ResumeComparisonTest.java, **/install/*Test.java, **/clusters/*ScenarioTest.java, **/clusters/*ReplacementTest.java, **/gangs/GangHostsTest.java</of.runs>
  </properties>

  <dependencies>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-cli</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-master</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-worker</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-trainer</artifactId></dependency>
    <dependency><groupId>org.openjdk.jmh</groupId><artifactId>jmh-core</artifactId></dependency>
    <dependency><groupId>org.openjdk.jmh</groupId><artifactId>jmh-generator-annprocess</artifactId><scope>provided</scope></dependency>
  </dependencies>

  <build>
    <finalName>muster-benchmarks</finalName>
    <plugins>
      <plugin>
        <artifactId>maven-compiler-plugin</artifactId>
        <configuration>
          <annotationProcessorPaths><!-- since JDK 23 processors run only when named -->
            <path><groupId>org.openjdk.jmh</groupId><artifactId>jmh-generator-annprocess</artifactId><version>${jmh.version}</version></path>
          </annotationProcessorPaths>
        </configuration>
        <executions>
          <execution>
            <id>default-compile</id>
            <configuration>
              <compileSourceRoots>
                <root>${project.basedir}/src/main/java</root>
                <root>${project.basedir}/../protocol/src/fixtures/java</root>
                <root>${project.basedir}/../simulator/src/fixtures/java</root>
                <root>${project.basedir}/../worker/src/fixtures/java</root>
                <root>${project.basedir}/../cli/src/fixtures/java</root>
              </compileSourceRoots>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId><artifactId>maven-surefire-plugin</artifactId>
        <configuration>
          <systemPropertyVariables><muster.home>${maven.multiModuleProjectDirectory}</muster.home></systemPropertyVariables>
        </configuration>
        <executions>
          <execution>
            <id>default-test</id>
            <configuration><excludes><exclude>${of.runs}</exclude></excludes></configuration>
          </execution>
        </executions>
      </plugin>
      <plugin><!-- this module is built last -->
        <groupId>org.codehaus.mojo</groupId><artifactId>exec-maven-plugin</artifactId>
        <executions>
          <execution>
            <id>test-summary</id>
            <phase>verify</phase>
            <goals><goal>exec</goal></goals>
            <configuration>
              <skip>${skipTests}</skip>
              <executable>java</executable>
              <arguments>
                <argument>${project.basedir}/../scripts/TestSummary.java</argument>
                <argument>${project.basedir}/..</argument>
                <argument>${maven.build.timestamp}</argument>
                <argument>${test.note}</argument>
              </arguments>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>

  <profiles>
    <profile><!-- how tests start and watch real processes; a build without tests, as the muster command makes it, has no jar of them -->
      <id>tests</id>
      <activation><property><name>maven.test.skip</name><value>!true</value></property></activation>
      <dependencies>
        <dependency><groupId>dev.muster</groupId><artifactId>muster-cli</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
        <dependency><groupId>org.gaul</groupId><artifactId>s3proxy</artifactId><scope>test</scope></dependency>
        <!-- S3Proxy needs a newer one than the command has -->
        <dependency><groupId>com.fasterxml.jackson.core</groupId><artifactId>jackson-annotations</artifactId><version>2.23</version></dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
