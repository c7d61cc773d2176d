scope: demo
name: "{name}"
zookeeper:
  hosts: "{servers}"
restapi:
  listen: "{name}:8008"
  connect_address: "{name}:8008"
watchdog:
  mode: "off"
bootstrap:
  dcs:
    ttl: 30
    loop_wait: 10
    retry_timeout: 10
  initdb:
    - wal-segsize: "1"
postgresql:
  listen: "{name}:5432"
  connect_address: "{name}:5432"
  data_dir: data
  basebackup:
    checkpoint: fast
  parameters:
    shared_buffers: 16MB
    unix_socket_directories: /tmp
  pg_hba:
    - host replication replicator all md5
    - host all all all md5
  authentication:
    replication:
      username: replicator
      password: example
    superuser:
      username: postgres
      password: example
