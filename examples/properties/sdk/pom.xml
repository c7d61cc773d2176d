<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>zabsim.examples</groupId>
  <artifactId>lease</artifactId>
  <version>0.1.0</version>
  <dependencies>
    <dependency>
      <groupId>com.antithesis</groupId>
      <artifactId>sdk</artifactId>
      <version>1.4.4</version>
    </dependency>
  </dependencies>
</project>
