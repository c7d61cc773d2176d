# With its data on tmpfs, a replica restarts without its tables, although ZooKeeper still lists it.
services:
  clickhouse1: &in-memory
    volumes:
      - type: tmpfs
        target: /var/lib/clickhouse
  clickhouse2: *in-memory
