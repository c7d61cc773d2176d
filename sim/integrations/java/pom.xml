<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>io.github.zabsim</groupId>
  <artifactId>zabsim-junit</artifactId>
  <version>0.1.3</version>
  <name>zabsim for JUnit</name>
  <description>Deterministic simulation testing for ZooKeeper applications</description>
  <url>${repository.url}</url>
  <licenses>
    <license><name>MIT</name></license>
    <license><name>Apache-2.0</name></license>
  </licenses>
  <developers>
    <developer><name>The zabsim developers</name></developer>
  </developers>
  <scm><url>${repository.url}</url></scm>

  <properties>
    <!-- The jar runs in the tested program's JVM, which may be older than the project's. -->
    <maven.compiler.release>17</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <!-- The release workflow fills this in. -->
    <repository.url></repository.url>
    <!-- Binaries to bundle, as PLATFORM/zabsim. Without any, the jar uses the PATH. -->
    <zabsim.binaries>${project.basedir}/binaries</zabsim.binaries>
  </properties>

  <!-- Users choose their own versions of JUnit and Curator. Compiling against JUnit 5 supports 6 too. -->
  <dependencies>
    <dependency>
      <groupId>org.junit.jupiter</groupId>
      <artifactId>junit-jupiter-engine</artifactId>
      <version>5.14.4</version>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>org.junit.platform</groupId>
      <artifactId>junit-platform-launcher</artifactId>
      <version>1.14.4</version>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>org.apache.curator</groupId>
      <artifactId>curator-test</artifactId>
      <version>5.9.0</version>
      <scope>provided</scope>
    </dependency>
  </dependencies>

  <build>
    <!-- zabsim/ depends only on JUnit's API, so that users can also copy it into their tests. -->
    <sourceDirectory>zabsim</sourceDirectory>
    <resources>
      <resource>
        <directory>${zabsim.binaries}</directory>
        <targetPath>zabsim/bin</targetPath>
      </resource>
    </resources>
    <plugins>
      <plugin>
        <groupId>org.codehaus.mojo</groupId>
        <artifactId>build-helper-maven-plugin</artifactId>
        <version>3.9.1</version>
        <executions>
          <execution>
            <goals><goal>add-source</goal></goals>
            <configuration><sources><source>src/main/java</source></sources></configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <artifactId>maven-compiler-plugin</artifactId>
        <version>3.16.0</version>
        <configuration>
          <compilerArgs><arg>-Xlint:all,-path</arg><arg>-Werror</arg></compilerArgs>
        </configuration>
      </plugin>
    </plugins>
  </build>

  <profiles>
    <profile>
      <id>release</id>
      <build>
        <plugins>
          <plugin>
            <artifactId>maven-source-plugin</artifactId>
            <version>3.5.0</version>
            <configuration><excludeResources>true</excludeResources></configuration>
            <executions><execution><goals><goal>jar-no-fork</goal></goals></execution></executions>
          </plugin>
          <plugin>
            <artifactId>maven-javadoc-plugin</artifactId>
            <version>3.12.0</version>
            <configuration><doclint>none</doclint></configuration>
            <executions><execution><goals><goal>jar</goal></goals></execution></executions>
          </plugin>
          <plugin>
            <artifactId>maven-gpg-plugin</artifactId>
            <version>3.2.8</version>
            <executions><execution><goals><goal>sign</goal></goals></execution></executions>
          </plugin>
          <plugin>
            <groupId>org.sonatype.central</groupId>
            <artifactId>central-publishing-maven-plugin</artifactId>
            <version>0.12.0</version>
            <extensions>true</extensions>
          </plugin>
        </plugins>
      </build>
    </profile>
  </profiles>
</project>
