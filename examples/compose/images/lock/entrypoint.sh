#!/bin/sh
# Run `lock` or `lock-flawed` as the user lock, with LOCK_SERVERS and LOCK_NAME as its arguments.
# Any other command runs unchanged.
set -eu

case $* in
lock | lock-flawed) ;;
*) exec "$@" ;;
esac

configuration=/var/lib/lock/lock.conf
cat >$configuration <<EOF
servers='$LOCK_SERVERS'
name='${LOCK_NAME:-$(hostname)}'
EOF
chmod 600 $configuration
chown -R lock:lock /var/lib/lock
exec su -s /bin/sh lock -c ". $configuration && exec $1 \"\$servers\" \"\$name\""
