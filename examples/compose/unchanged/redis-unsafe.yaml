# Without persistence, the primary restarts empty, and the replica then copies the empty data set.
services:
  redis-primary:
    command: redis-server --appendonly no --save ""
