# With asynchronous replication, a failover loses acknowledged commits.
services:
  patroni1: &asynchronous
    environment:
      SYNCHRONOUS_MODE: "false"
  patroni2: *asynchronous
  patroni3: *asynchronous
