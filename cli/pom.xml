<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>dev.muster</groupId><artifactId>muster-parent</artifactId><version>0.1.0-SNAPSHOT</version></parent>
  <artifactId>muster-cli</artifactId>
  <name>Muster cli</name>
  <description>The muster command</description>

  <properties>
    <skipTests>false</skipTests>
    <of.runs>**/e2e/*Test.java</of.runs>
    <!-- off, check or apply; see FormatTest and ./format -->
    <muster.format>check</muster.format>
    <!-- what google-java-format uses of the compiler -->
    <test.jvm.flags>--add-exports=jdk.compiler/com.sun.tools.javac.api=ALL-UNNAMED --add-exports=jdk.compiler/com.sun.tools.javac.code=ALL-UNNAMED --add-exports=jdk.compiler/com.sun.tools.javac.file=ALL-UNNAMED --add-exports=jdk.compiler/com.sun.tools.javac.parser=ALL-UNNAMED --add-exports=jdk.compiler/com.sun.tools.javac.tree=ALL-UNNAMED --add-exports=jdk.compiler/com.sun.tools.javac.util=ALL-UNNAMED</test.jvm.flags>
  </properties>

  <dependencies>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-master</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-agent</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-console</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-trainer</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-simulator</artifactId></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-planner</artifactId></dependency>
    <!-- shipped, but not on the class path: see BundledModules -->
    <dependency><groupId>dev.muster</groupId><artifactId>muster-storage-s3</artifactId><scope>provided</scope></dependency>
    <dependency><groupId>org.apache.pekko</groupId><artifactId>pekko-actor-testkit-typed_${scala.binary}</artifactId><scope>test</scope></dependency>
    <dependency><groupId>dev.muster</groupId><artifactId>muster-scheduler-kubernetes</artifactId><scope>provided</scope></dependency>
    <dependency><groupId>info.picocli</groupId><artifactId>picocli</artifactId></dependency>
    <dependency><groupId>ch.qos.logback</groupId><artifactId>logback-classic</artifactId></dependency>
    <dependency><groupId>com.fasterxml.jackson.dataformat</groupId><artifactId>jackson-dataformat-csv</artifactId></dependency>
    <dependency><groupId>org.yaml</groupId><artifactId>snakeyaml</artifactId></dependency>
    <dependency><groupId>com.tngtech.archunit</groupId><artifactId>archunit</artifactId><scope>test</scope></dependency>
    <dependency><groupId>com.google.googlejavaformat</groupId><artifactId>google-java-format</artifactId><scope>test</scope></dependency>
  </dependencies>

  <build>
    <finalName>muster</finalName>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId><artifactId>maven-surefire-plugin</artifactId>
        <configuration>
          <systemPropertyVariables>
            <muster.format>${muster.format}</muster.format>
            <muster.home>${maven.multiModuleProjectDirectory}</muster.home>
          </systemPropertyVariables>
        </configuration>
        <executions>
          <execution>
            <id>default-test</id>
            <configuration><excludes><exclude>${of.runs}</exclude></excludes></configuration>
          </execution>
          <execution><!-- on the jar, whose classes are kept ready: half of these tests' time is the start of processes -->
            <id>runs</id>
            <phase>integration-test</phase>
            <goals><goal>test</goal></goals>
            <configuration>
              <includes><include>${of.runs}</include></includes>
              <groups>${test.runs}</groups>
              <forkCount>3</forkCount><!-- on two cores: runs also wait -->
              <argLine>${jvm.flags} ${test.jvm.flags} -Xmx1g -XX:+UseSerialGC -XX:TieredStopAtLevel=1</argLine><!-- these JVMs only watch processes -->
              <reportsDirectory>${project.build.directory}/surefire-runs</reportsDirectory>
              <classesDirectory>${project.build.directory}/muster.jar</classesDirectory>
              <systemPropertyVariables>
                <muster.class.path>${project.build.directory}/muster.jar${path.separator}${project.build.testOutputDirectory}</muster.class.path>
              </systemPropertyVariables>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <groupId>org.codehaus.mojo</groupId><artifactId>exec-maven-plugin</artifactId>
        <executions>
          <execution>
            <id>archive</id>
            <phase>pre-integration-test</phase>
            <goals><goal>exec</goal></goals>
            <configuration>
              <skip>${skipTests}</skip>
              <executable>${maven.multiModuleProjectDirectory}/scripts/archive.sh</executable>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin><!-- the class path of the command: this jar's manifest names the others, so none that is out of date is picked up -->
        <groupId>org.apache.maven.plugins</groupId><artifactId>maven-jar-plugin</artifactId>
        <executions><!-- how tests start and watch real processes serves those of the measurements, too -->
          <execution><goals><goal>test-jar</goal></goals></execution>
        </executions>
        <configuration>
          <archive>
            <manifest>
              <addDefaultImplementationEntries>true</addDefaultImplementationEntries>
              <mainClass>dev.muster.cli.MusterCommand</mainClass>
              <addClasspath>true</addClasspath>
              <classpathPrefix>lib/</classpathPrefix>
              <useUniqueVersions>false</useUniqueVersions>
            </manifest>
            <manifestEntries>
              <Add-Exports>java.base/jdk.internal.misc</Add-Exports>
              <Enable-Native-Access>ALL-UNNAMED</Enable-Native-Access>
            </manifestEntries>
          </archive>
        </configuration>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId><artifactId>maven-dependency-plugin</artifactId>
        <executions>
          <execution>
            <id>libraries</id>
            <phase>package</phase>
            <goals><goal>copy-dependencies</goal></goals>
            <configuration>
              <outputDirectory>${project.build.directory}/lib</outputDirectory>
              <includeScope>runtime</includeScope>
              <overWriteSnapshots>true</overWriteSnapshots>
            </configuration>
          </execution>
          <execution>
            <id>storage-modules</id>
            <phase>package</phase>
            <goals><goal>copy-dependencies</goal></goals>
            <configuration>
              <outputDirectory>${project.build.directory}/lib/muster-storage</outputDirectory>
              <includeScope>provided</includeScope>
              <overWriteSnapshots>true</overWriteSnapshots>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>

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
