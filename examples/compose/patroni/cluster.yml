bootstrap:
  dcs:
    ttl: 20
    loop_wait: 5
    retry_timeout: 5
    postgresql:
      use_pg_rewind: true
  initdb:
    - data-checksums
    - wal-segsize: "1"
postgresql:
  basebackup:
    checkpoint: fast
  parameters:
    shared_buffers: 16MB
