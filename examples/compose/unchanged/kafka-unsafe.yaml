# One replica can acknowledge a record, and a replica that lacks the record can become the leader.
services:
  kafka1: &unclean
    environment:
      KAFKA_MIN_INSYNC_REPLICAS: 1
      KAFKA_UNCLEAN_LEADER_ELECTION_ENABLE: "true"
  kafka2: *unclean
  kafka3: *unclean
