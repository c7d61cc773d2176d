#!/bin/bash
# Write zoo.cfg and myid from the ZOO_* variables unless they exist, then run the command as the
# user zookeeper. Without ZOO_SERVERS, the server is standalone.
set -euf

print_configuration() {
    cat <<EOF
tickTime=$ZOO_TICK_TIME
initLimit=$ZOO_INIT_LIMIT
syncLimit=$ZOO_SYNC_LIMIT
dataDir=$ZOO_DATA_DIR
dataLogDir=$ZOO_DATA_LOG_DIR
standaloneEnabled=$ZOO_STANDALONE_ENABLED
maxClientCnxns=$ZOO_MAX_CLIENT_CNXNS
autopurge.purgeInterval=$ZOO_AUTOPURGE_PURGEINTERVAL
autopurge.snapRetainCount=$ZOO_AUTOPURGE_SNAPRETAINCOUNT
4lw.commands.whitelist=${ZOO_4LW_COMMANDS_WHITELIST:-srvr}
# The admin server needs Jetty, which this image lacks.
admin.enableServer=false
EOF
    printf '%s\n' ${ZOO_SERVERS:-clientPort=2181} ${ZOO_CFG_EXTRA:-}
}

# Saves standard input atomically, because a restart would keep a file that a power loss has torn.
save() {
    cat >"$1.new"
    sync "$1.new"
    mv "$1.new" "$1"
}

[[ -e $ZOO_CONF_DIR/zoo.cfg ]] || print_configuration | save "$ZOO_CONF_DIR/zoo.cfg"
[[ -e $ZOO_DATA_DIR/myid ]] || save "$ZOO_DATA_DIR/myid" <<<"${ZOO_MY_ID:-1}"

if [[ $(id -u) == 0 ]]; then
    chown -R zookeeper:zookeeper "$ZOO_DATA_DIR" "$ZOO_DATA_LOG_DIR"
    set -- gosu zookeeper "$@"
fi
exec "$@"
