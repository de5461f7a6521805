<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- Only names what Relay.java needs, so that Maven can fetch it; nothing is built with it. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>com.github.warrenmq</groupId>
  <artifactId>stomp-clients</artifactId>
  <version>0</version>
  <dependencies>
    <dependency>
      <groupId>org.springframework</groupId>
      <artifactId>spring-messaging</artifactId>
      <version>6.2.6</version>
    </dependency>
    <dependency>
      <groupId>org.springframework</groupId>
      <artifactId>spring-context</artifactId>
      <version>6.2.6</version>
    </dependency>
    <dependency>
      <groupId>io.projectreactor.netty</groupId>
      <artifactId>reactor-netty-http</artifactId>
      <version>1.2.5</version>
    </dependency>
  </dependencies>
</project>
