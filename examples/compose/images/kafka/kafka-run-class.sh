#!/bin/sh
# Run a Java class with Kafka's jars. Usage: kafka-run-class.sh CLASS [ARGUMENT...]
exec java @/etc/jvm.options $KAFKA_HEAP_OPTS $KAFKA_OPTS \
    -cp '/opt/kafka/classes:/opt/kafka/lib/*' "$@"
