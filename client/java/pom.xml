<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>whale</groupId>
  <artifactId>whale</artifactId>
  <version>0.22.0</version>
  <packaging>jar</packaging>
  <name>Whale</name>
  <description>The Java client of the Whale key-value store. It needs libwhale_jni.so, which Whale's package installs.</description>
  <licenses>
    <license>
      <name>Apache-2.0</name>
    </license>
  </licenses>
  <properties>
    <maven.compiler.source>8</maven.compiler.source>
    <maven.compiler.target>8</maven.compiler.target>
    <maven.compiler.release>8</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
  </properties>
  <build>
    <sourceDirectory>src</sourceDirectory>
    <directory>../../build/maven</directory>
  </build>
</project>
