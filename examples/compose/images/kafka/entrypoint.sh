#!/bin/bash
# Write server.properties from the KAFKA_* variables, then run the command as the user kafka.
# For example, KAFKA_BROKER_ID sets broker.id. Variables that end in _OPTS are options of the JVM.
set -euo pipefail

: "${KAFKA_ADVERTISED_LISTENERS:=PLAINTEXT://$(hostname):9092}"
for variable in "${!KAFKA_@}"; do
    [[ $variable != *_OPTS ]] || continue
    echo "$(tr 'A-Z_' 'a-z.' <<<"${variable#KAFKA_}")=${!variable}"
done >/etc/kafka/server.properties

if [[ $(id -u) == 0 ]]; then
    chown -R kafka:kafka /etc/kafka /var/lib/kafka
    set -- setpriv --reuid=kafka --regid=kafka --init-groups "$@"
fi
exec "$@"
