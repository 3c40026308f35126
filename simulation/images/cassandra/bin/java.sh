# shellcheck shell=bash
# Sets the array `java` to the part of the command line that the server and nodetool share.
export CASSANDRA_HOME=${CASSANDRA_HOME:-/opt/cassandra} CASSANDRA_CONF=${CASSANDRA_CONF:-/etc/cassandra}
java=(
  "${JAVA_HOME:+$JAVA_HOME/bin/}java"
  -cp "$CASSANDRA_CONF${CLASSPATH:+:$CLASSPATH}$(printf ':%s' "$CASSANDRA_HOME"/lib/*.jar)"
  "-javaagent:$(printf %s "$CASSANDRA_HOME"/lib/jamm-*.jar)"
  "-Dcassandra.storagedir=${cassandra_storagedir:-$CASSANDRA_HOME/data}"
  -Djdk.attach.allowAttachSelf=true
  -Dio.netty.tryReflectionSetAccessible=true
)
# The JDK's packages that Cassandra accesses. On Java 17, 4.1 needs more of them than 5.0.
for package in \
  java.base/java.{io,math,net,nio,security,text,time} \
  java.base/java.lang{,.module,.ref,.reflect} \
  java.base/java.util{,.concurrent,.concurrent.atomic,.concurrent.locks,.regex} \
  java.base/jdk.internal.{loader,math,misc,module,perf,ref,reflect,util.jar} \
  java.base/sun.{nio.ch,security.util} \
  java.management/sun.management \
  java.management.rmi/com.sun.jmx.remote.internal.rmi \
  java.rmi/sun.rmi.{registry,server} \
  java.sql/java.sql \
  jdk.attach/sun.tools.attach \
  jdk.compiler/com.sun.tools.javac{,.file} \
  jdk.management/com.sun.management.internal \
  jdk.unsupported/sun.misc; do
  java+=("--add-opens=$package=ALL-UNNAMED")
done
