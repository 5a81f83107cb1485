<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>dev.conclave.test</groupId>
  <artifactId>snakeyaml</artifactId>
  <version>0</version>
  <dependencies>
    <dependency>
      <groupId>org.yaml</groupId>
      <artifactId>snakeyaml</artifactId>
      <version>${reader.version}</version>
    </dependency>
  </dependencies>
</project>
