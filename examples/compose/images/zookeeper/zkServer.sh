#!/bin/bash
# Start the server or print its role. Maven Central has ZooKeeper's jars, but not its scripts.
set -euf

case ${1:-} in
start-foreground)
    exec "$JAVA_HOME/bin/java" @/etc/jvm.options "-Xmx${ZK_SERVER_HEAP:-256}m" ${JVMFLAGS:-} \
        -cp "$ZOO_CONF_DIR:/opt/zookeeper/lib/*" \
        org.apache.zookeeper.server.quorum.QuorumPeerMain "$ZOO_CONF_DIR/zoo.cfg"
    ;;
status) printf srvr | nc -w 2 localhost 2181 | grep '^Mode:' ;;
*)
    echo "usage: zkServer.sh (start-foreground | status)" >&2
    exit 2
    ;;
esac
