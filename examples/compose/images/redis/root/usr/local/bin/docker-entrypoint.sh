#!/bin/sh
# Run the command. Options or a configuration file alone start the server, as the user redis.
set -eu

case ${1:-} in
-* | *.conf) set -- redis-server "$@" ;;
esac
if [ "$1" = redis-server ] && [ "$(id -u)" = 0 ]; then
    find . ! -user redis -exec chown redis {} +
    set -- gosu redis "$@"
fi
exec "$@"
