#!/bin/sh
# Run the command. Without one, or with options alone, start the server as the user clickhouse.
set -eu

case ${1:---} in
--*) set -- clickhouse-server "--config-file=$CLICKHOUSE_CONFIG" "$@" ;;
*) exec "$@" ;;
esac
if [ "$(id -u)" = 0 ]; then
    chown -R clickhouse:clickhouse /var/lib/clickhouse /var/log/clickhouse-server
    set -- gosu clickhouse "$@"
fi
cd /var/lib/clickhouse
exec "$@"
