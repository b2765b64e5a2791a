<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>dev.muster</groupId>
  <artifactId>muster-parent</artifactId>
  <version>0.1.0-SNAPSHOT</version>
  <packaging>pom</packaging>
  <name>Muster</name>

  <modules>
    <module>protocol</module>
    <module>collectives</module>
    <module>link</module>
    <module>state</module>
    <module>gangs</module>
    <module>worker</module>
    <module>agent</module>
    <module>console</module>
    <module>storage-s3</module>
    <module>master</module>
    <module>scheduler-kubernetes</module>
    <module>raft</module>
    <module>simulator</module>
    <module>planner</module>
    <module>trainer</module>
    <module>cli</module>
    <module>examples</module>
    <module>bom</module>
    <module>benchmarks</module>
  </modules>

  <properties>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <project.build.outputTimestamp>2026-11-01T00:00:00Z</project.build.outputTimestamp>
    <maven.compiler.release>25</maven.compiler.release>
    <scala.binary>2.13</scala.binary>
    <pekko.version>1.7.0</pekko.version>
    <microraft.version>0.9</microraft.version>
    <h2.version>2.5.252</h2.version>
    <kryo.version>5.6.2</kryo.version>
    <config.version>1.4.9</config.version>
    <commons-text.version>1.15.0</commons-text.version>
    <jackson.version>2.21.6</jackson.version>
    <aeron.version>1.51.0</aeron.version>
    <agrona.version>2.6.0</agrona.version>
    <javacpp.version>1.5.13</javacpp.version>
    <pytorch.version>2.10.0-1.5.13</pytorch.version>
    <cuda.version>13.1-9.19-1.5.13</cuda.version>
    <openblas.version>0.3.31-1.5.13</openblas.version>
    <fabric8.version>7.9.0</fabric8.version>
    <awssdk.version>2.57.8</awssdk.version>
    <s3proxy.version>4.1.0</s3proxy.version>
    <slf4j.version>2.0.17</slf4j.version>
    <logback.version>1.5.38</logback.version>
    <picocli.version>4.7.7</picocli.version>
    <jline.version>4.6.0</jline.version>
    <prometheus.version>1.10.0</prometheus.version>
    <opentelemetry.version>1.68.0</opentelemetry.version>
    <opentelemetry.proto.version>1.11.0-alpha</opentelemetry.proto.version>
    <google.auth.version>1.58.0</google.auth.version>
    <pickle.version>1.5</pickle.version>
    <snakeyaml.version>2.7</snakeyaml.version>
    <jmh.version>1.37</jmh.version>
    <junit.version>6.1.3</junit.version>
    <assertj.version>3.27.6</assertj.version>
    <archunit.version>1.5.0</archunit.version>
    <checkstyle.version>14.4.0</checkstyle.version>
    <google.java.format.version>2.0.0</google.java.format.version>
    <native.classifier>linux-x86_64</native.classifier>
    <jvm.flags>--add-exports=java.base/jdk.internal.misc=ALL-UNNAMED --add-modules=jdk.incubator.vector --enable-native-access=ALL-UNNAMED --sun-misc-unsafe-memory-access=allow</jvm.flags>
    <!-- the JUnit side of .ci/run, whose scripts/suite/build.py starts JVMs as Surefire does here -->
    <suite.fixtures>${project.basedir}/../scripts/suite/src/fixtures</suite.fixtures>
    <test.jvm.flags/>
    <!-- Quick tests end before the optimizing compiler pays. Modules that compute with the Vector API need it. -->
    <test.jit>-XX:TieredStopAtLevel=1</test.jit>
    <test.forks>2</test.forks>
    <!-- JUnit tags: tests in one JVM run unless they are "slow", tests of real runs only if they are "smoke"; see the profiles -->
    <test.units>!slow</test.units>
    <test.runs>smoke</test.runs>
    <test.note>These were the quick Java tests. .ci/run all runs the slow ones and the Python tests too.</test.note>
  </properties>

  <dependencyManagement>
    <dependencies>
      <dependency><groupId>dev.muster</groupId><artifactId>muster-protocol</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.muster</groupId><artifactId>muster-collectives</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.muster</groupId><artifactId>muster-link</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.muster</groupId><artifactId>muster-state</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.muster</groupId><artifactId>muster-gangs</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.muster</groupId><artifactId>muster-worker</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.muster</groupId><artifactId>muster-agent</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.muster</groupId><artifactId>muster-console</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.muster</groupId><artifactId>muster-master</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.muster</groupId><artifactId>muster-simulator</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.muster</groupId><artifactId>muster-planner</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.muster</groupId><artifactId>muster-trainer</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.muster</groupId><artifactId>muster-cli</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.muster</groupId><artifactId>muster-raft</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.muster</groupId><artifactId>muster-storage-s3</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>dev.muster</groupId><artifactId>muster-scheduler-kubernetes</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>org.junit</groupId><artifactId>junit-bom</artifactId><version>${junit.version}</version><type>pom</type><scope>import</scope></dependency>
      <dependency><groupId>org.assertj</groupId><artifactId>assertj-core</artifactId><version>${assertj.version}</version></dependency>
      <dependency><groupId>com.tngtech.archunit</groupId><artifactId>archunit</artifactId><version>${archunit.version}</version></dependency>
      <dependency><groupId>com.google.googlejavaformat</groupId><artifactId>google-java-format</artifactId><version>${google.java.format.version}</version></dependency>
      <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-actor-typed_${scala.binary}</artifactId><version>${pekko.version}</version></dependency>
      <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-cluster_${scala.binary}</artifactId><version>${pekko.version}</version></dependency>
      <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-stream-typed_${scala.binary}</artifactId><version>${pekko.version}</version></dependency>
      <dependency><groupId>io.microraft</groupId><artifactId>microraft</artifactId><version>${microraft.version}</version></dependency>
      <dependency><groupId>com.h2database</groupId><artifactId>h2</artifactId><version>${h2.version}</version></dependency>
      <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-slf4j_${scala.binary}</artifactId><version>${pekko.version}</version></dependency>
      <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-actor-testkit-typed_${scala.binary}</artifactId><version>${pekko.version}</version></dependency>
      <dependency><groupId>com.esotericsoftware</groupId><artifactId>kryo</artifactId><version>${kryo.version}</version></dependency>
      <dependency><groupId>org.apache.commons</groupId><artifactId>commons-text</artifactId><version>${commons-text.version}</version></dependency>
      <dependency><groupId>com.typesafe</groupId><artifactId>config</artifactId><version>${config.version}</version></dependency>
      <dependency><groupId>com.fasterxml.jackson.core</groupId><artifactId>jackson-databind</artifactId><version>${jackson.version}</version></dependency>
      <dependency><groupId>com.fasterxml.jackson.dataformat</groupId><artifactId>jackson-dataformat-csv</artifactId><version>${jackson.version}</version></dependency>
      <dependency><groupId>io.aeron</groupId><artifactId>aeron-client</artifactId><version>${aeron.version}</version></dependency>
      <dependency><groupId>io.aeron</groupId><artifactId>aeron-driver</artifactId><version>${aeron.version}</version></dependency>
      <dependency><groupId>org.agrona</groupId><artifactId>agrona</artifactId><version>${agrona.version}</version></dependency>
      <dependency><groupId>org.bytedeco</groupId><artifactId>javacpp</artifactId><version>${javacpp.version}</version></dependency>
      <dependency><groupId>org.bytedeco</groupId><artifactId>cuda</artifactId><version>${cuda.version}</version></dependency>
      <dependency><groupId>org.bytedeco</groupId><artifactId>openblas</artifactId><version>${openblas.version}</version></dependency>
      <dependency><groupId>org.bytedeco</groupId><artifactId>pytorch</artifactId><version>${pytorch.version}</version></dependency>
      <dependency><groupId>software.amazon.awssdk</groupId><artifactId>bom</artifactId><version>${awssdk.version}</version><type>pom</type><scope>import</scope></dependency>
      <dependency>
        <groupId>org.gaul</groupId><artifactId>s3proxy</artifactId><version>${s3proxy.version}</version>
        <exclusions><!-- its ways to other clouds -->
          <exclusion><groupId>com.azure</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>com.google.cloud</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>com.github.openstack4j.core</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>com.github.openstack4j.core.connectors</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>org.apache.sshd</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>ch.qos.logback</groupId><artifactId>*</artifactId></exclusion>
        </exclusions>
      </dependency>
      <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-api</artifactId><version>${slf4j.version}</version></dependency>
      <dependency><groupId>ch.qos.logback</groupId><artifactId>logback-classic</artifactId><version>${logback.version}</version></dependency>
      <dependency><groupId>info.picocli</groupId><artifactId>picocli</artifactId><version>${picocli.version}</version></dependency>
      <dependency><groupId>org.jline</groupId><artifactId>jline-terminal-ffm</artifactId><version>${jline.version}</version></dependency>
      <dependency><groupId>io.prometheus</groupId><artifactId>prometheus-metrics-exposition-textformats</artifactId><version>${prometheus.version}</version></dependency>
      <dependency><!-- traces go through the JDK's HTTP client -->
        <groupId>io.opentelemetry</groupId><artifactId>opentelemetry-exporter-otlp</artifactId><version>${opentelemetry.version}</version>
        <exclusions>
          <exclusion><groupId>io.opentelemetry</groupId><artifactId>opentelemetry-exporter-sender-okhttp</artifactId></exclusion>
          <exclusion><groupId>io.opentelemetry</groupId><artifactId>opentelemetry-sdk-logs</artifactId></exclusion>
        </exclusions>
      </dependency>
      <dependency><groupId>io.opentelemetry</groupId><artifactId>opentelemetry-exporter-sender-jdk</artifactId><version>${opentelemetry.version}</version></dependency>
      <dependency><groupId>io.opentelemetry.proto</groupId><artifactId>opentelemetry-proto</artifactId><version>${opentelemetry.proto.version}</version></dependency>
      <dependency><!-- requests go through the AWS SDK's HTTP client -->
        <groupId>com.google.auth</groupId><artifactId>google-auth-library-oauth2-http</artifactId><version>${google.auth.version}</version>
        <exclusions>
          <exclusion><groupId>org.apache.httpcomponents</groupId><artifactId>*</artifactId></exclusion>
        </exclusions>
      </dependency>
      <dependency><groupId>net.razorvine</groupId><artifactId>pickle</artifactId><version>${pickle.version}</version></dependency>
      <dependency><groupId>org.yaml</groupId><artifactId>snakeyaml</artifactId><version>${snakeyaml.version}</version></dependency>
      <dependency><groupId>org.openjdk.jmh</groupId><artifactId>jmh-core</artifactId><version>${jmh.version}</version></dependency>
      <dependency><groupId>org.openjdk.jmh</groupId><artifactId>jmh-generator-annprocess</artifactId><version>${jmh.version}</version></dependency>
    </dependencies>
  </dependencyManagement>

  <dependencies>
    <dependency><groupId>org.junit.jupiter</groupId><artifactId>junit-jupiter</artifactId><scope>test</scope></dependency>
    <dependency><groupId>org.junit.platform</groupId><artifactId>junit-platform-launcher</artifactId><scope>test</scope></dependency>
    <dependency><groupId>org.assertj</groupId><artifactId>assertj-core</artifactId><scope>test</scope></dependency>
  </dependencies>

  <profiles>
    <profile><!-- JavaCPP's native libraries for Grace and Graviton -->
      <id>arm64</id>
      <activation><os><arch>aarch64</arch></os></activation>
      <properties><native.classifier>linux-arm64</native.classifier></properties>
    </profile>
    <profile><!-- every test; a test named by -Dtest runs whatever its tags are -->
      <id>all</id>
      <activation><property><name>test</name></property></activation>
      <properties>
        <test.jit/>
        <test.units>any() | none()</test.units>
        <test.runs>any() | none()</test.runs>
        <test.note>No test was left out for its tags.</test.note>
      </properties>
    </profile>
    <profile><!-- .ci/run starts further tests on this build -->
      <id>tests</id>
      <activation><property><name>maven.test.skip</name><value>!true</value></property></activation>
      <build>
        <plugins>
          <plugin>
            <artifactId>maven-dependency-plugin</artifactId>
            <executions>
              <execution>
                <id>test-class-path</id>
                <phase>package</phase>
                <goals><goal>build-classpath</goal></goals>
                <configuration><outputFile>${project.build.directory}/test.classpath</outputFile><silent>true</silent></configuration>
              </execution>
            </executions>
          </plugin>
        </plugins>
      </build>
    </profile>
    <profile><!-- ./muster package maven: what others depend on, with sources and Javadoc -->
      <id>release</id>
      <build>
        <plugins>
          <plugin>
            <groupId>org.apache.maven.plugins</groupId><artifactId>maven-source-plugin</artifactId><version>3.3.1</version>
            <executions><execution><goals><goal>jar-no-fork</goal></goals></execution></executions>
          </plugin>
          <plugin>
            <groupId>org.apache.maven.plugins</groupId><artifactId>maven-javadoc-plugin</artifactId><version>3.11.3</version>
            <configuration>
              <doclint>none</doclint>
              <quiet>true</quiet>
              <use>false</use><!-- half of all pages would be lists of uses -->
              <detectJavaApiLink>false</detectJavaApiLink><!-- it asks the network; Javadoc knows by itself where the JDK's pages are -->
              <additionalOptions><additionalOption>--add-modules</additionalOption><additionalOption>jdk.incubator.vector</additionalOption></additionalOptions>
            </configuration>
            <executions><execution><goals><goal>jar</goal></goals></execution></executions>
          </plugin>
        </plugins>
      </build>
    </profile>
  </profiles>

  <build>
    <pluginManagement>
      <plugins>
        <plugin><artifactId>maven-clean-plugin</artifactId><version>3.5.0</version></plugin>
        <plugin><artifactId>maven-resources-plugin</artifactId><version>3.4.0</version></plugin>
        <plugin>
          <artifactId>maven-compiler-plugin</artifactId><version>3.16.0</version>
          <configuration>
            <parameters>true</parameters>
            <compilerArgs>
              <arg>--add-modules</arg><arg>jdk.incubator.vector</arg>
            </compilerArgs>
          </configuration>
          <executions>
            <execution><!-- fixtures (fuzzers, sample messages, random drills) serve a module's tests and ./muster bench, and are in no production jar -->
              <id>default-testCompile</id>
              <configuration><compileSourceRoots><root>${project.basedir}/src/test/java</root><root>${project.basedir}/src/fixtures/java</root><root>${suite.fixtures}/java</root></compileSourceRoots></configuration>
            </execution>
          </executions>
        </plugin>
        <plugin>
          <artifactId>maven-surefire-plugin</artifactId><version>3.6.1</version>
          <configuration>
            <argLine>${jvm.flags} ${test.jvm.flags} ${test.jit} -Xmx1g -XX:+UseSerialGC</argLine>
            <forkCount>${test.forks}</forkCount>
            <groups>${test.units}</groups>
            <!-- without a region or credentials the AWS SDK would ask the cloud's metadata service -->
            <environmentVariables><AWS_EC2_METADATA_DISABLED>true</AWS_EC2_METADATA_DISABLED></environmentVariables>
            <additionalClasspathElements><element>${suite.fixtures}/resources</element></additionalClasspathElements>
            <trimStackTrace>false</trimStackTrace>
          </configuration>
        </plugin>
        <plugin><artifactId>maven-jar-plugin</artifactId><version>3.5.1</version></plugin>
        <plugin><groupId>org.codehaus.mojo</groupId><artifactId>exec-maven-plugin</artifactId><version>3.6.2</version></plugin>
        <plugin><artifactId>maven-install-plugin</artifactId><version>3.2.0</version></plugin>
        <plugin><artifactId>maven-deploy-plugin</artifactId><version>3.1.4</version></plugin>
        <plugin><artifactId>maven-dependency-plugin</artifactId><version>3.8.1</version></plugin>
        <plugin><!-- .ci/lint says which files -->
          <groupId>org.apache.maven.plugins</groupId><artifactId>maven-checkstyle-plugin</artifactId><version>3.6.0</version>
          <configuration>
            <configLocation>google_checks.xml</configLocation>
            <propertyExpansion>org.checkstyle.google.suppressionfilter.config=${maven.multiModuleProjectDirectory}/.ci/checkstyle-suppressions.xml</propertyExpansion>
            <includeTestSourceDirectory>true</includeTestSourceDirectory>
            <includeResources>false</includeResources>
            <testSourceDirectories><dir>src/test/java</dir><dir>src/fixtures/java</dir><dir>scripts/suite/src/fixtures/java</dir></testSourceDirectories>
            <includeTestResources>false</includeTestResources>
            <violationSeverity>warning</violationSeverity>
            <consoleOutput>true</consoleOutput>
          </configuration>
          <dependencies>
            <dependency><groupId>com.puppycrawl.tools</groupId><artifactId>checkstyle</artifactId><version>${checkstyle.version}</version></dependency>
          </dependencies>
        </plugin>
      </plugins>
    </pluginManagement>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId><artifactId>maven-toolchains-plugin</artifactId><version>3.3.0</version>
        <executions>
          <execution>
            <goals><goal>select-jdk-toolchain</goal></goals>
            <configuration><version>[25,)</version></configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
