#!/bin/sh
# Write the node's configuration from variables, then run the command as the user postgres.
# Patroni merges the files in /etc/patroni in alphabetical order, so mount further settings there.
# Its standard PATRONI_* variables override those files.
set -eu

if [ "$1" = patroni ]; then
    : "${PATRONI_ZOOKEEPER_HOSTS:-${ZOOKEEPER_HOSTS:?}}"
    : "${PATRONI_REPLICATION_PASSWORD:-${REPLICATION_PASSWORD:?}}"
    : "${PATRONI_SUPERUSER_PASSWORD:-${POSTGRES_PASSWORD:?}}"
    PGDATA=${PATRONI_POSTGRESQL_DATA_DIR:-$PGDATA}
    node=$(hostname)
    cat >/etc/patroni/10-node.yml <<EOF
scope: "${CLUSTER_NAME:-postgres}"
name: "$node"
zookeeper:
  hosts: "${ZOOKEEPER_HOSTS:-}"
restapi:
  listen: 0.0.0.0:8008
  connect_address: "$node:8008"
watchdog:
  mode: "off"
bootstrap:
  dcs:
    synchronous_mode: ${SYNCHRONOUS_MODE:-false}
    synchronous_mode_strict: ${SYNCHRONOUS_MODE:-false}
postgresql:
  listen: 0.0.0.0:5432
  connect_address: "$node:5432"
  data_dir: "$PGDATA"
  pg_hba:
    - local all all peer
    - host replication ${PATRONI_REPLICATION_USERNAME:-replicator} all md5
    - host all all all md5
  authentication:
    replication:
      username: replicator
      password: "${REPLICATION_PASSWORD:-}"
    superuser:
      username: postgres
      password: "${POSTGRES_PASSWORD:-}"
EOF
    chmod 600 /etc/patroni/10-node.yml
    chown postgres:postgres /etc/patroni/10-node.yml
    mkdir -p "$PGDATA"
    chown postgres:postgres "$PGDATA"
    chmod 700 "$PGDATA"
fi

if [ "$(id -u)" = 0 ]; then
    install -d -m 2775 -o postgres -g postgres /var/run/postgresql
    find /var/lib/postgresql ! -user postgres -exec chown postgres:postgres {} +
    set -- gosu postgres "$@"
fi
exec "$@"
