name: kafka

x-zabsim:
  about: With acks=all and an fsync for each record, Kafka loses no acknowledged record.
  duration: 40s

x-zookeeper: &zookeeper
  image: oci:../../../target/images:zookeeper-3.9
  restart: always
  env_file: ../ensemble.env
  healthcheck:
    test: [CMD, zkServer.sh, status]
    interval: 10s
    timeout: 5s
    retries: 6

x-broker: &broker
  image: oci:../../../target/images:kafka
  restart: unless-stopped
  stop_grace_period: 30s
  env_file: broker.env
  depends_on:
    zoo1: { condition: service_healthy }
    zoo2: { condition: service_healthy }
    zoo3: { condition: service_healthy }
  healthcheck:
    test: nc -z localhost 9092
    interval: 10s
    timeout: 5s
    retries: 6
  x-zabsim:
    # A deposed leader learns of its successor late, so this claim is only a fault target.
    claims:
      what: leader
      from: Leader records-0 .*starts
      until: Follower records-0 starts
      shared: true

x-client: &client
  image: oci:../../../target/images:kafka
  volumes:
    - shared:/var/lib/kafka/shared
  depends_on:
    broker1: { condition: service_healthy }
    broker2: { condition: service_healthy }
    broker3: { condition: service_healthy }

services:
  zoo1:
    <<: *zookeeper
    hostname: zoo1
    environment:
      ZOO_MY_ID: 1
  zoo2:
    <<: *zookeeper
    hostname: zoo2
    environment:
      ZOO_MY_ID: 2
  zoo3:
    <<: *zookeeper
    hostname: zoo3
    environment:
      ZOO_MY_ID: 3

  broker1:
    <<: *broker
    hostname: broker1
    environment:
      KAFKA_BROKER_ID: 1
    volumes:
      - broker1-data:/var/lib/kafka/data
  broker2:
    <<: *broker
    hostname: broker2
    environment:
      KAFKA_BROKER_ID: 2
    volumes:
      - broker2-data:/var/lib/kafka/data
  broker3:
    <<: *broker
    hostname: broker3
    environment:
      KAFKA_BROKER_ID: 3
    volumes:
      - broker3-data:/var/lib/kafka/data

  producer:
    <<: *client
    command: kafka-run-class.sh Records broker1:9092,broker2:9092,broker3:9092 produce all
    x-zabsim:
      ready: { line: ^acknowledged }
      protected: true
  check:
    <<: *client
    command: kafka-run-class.sh Records broker1:9092,broker2:9092,broker3:9092 check
    x-zabsim:
      kind: check

volumes:
  broker1-data:
  broker2-data:
  broker3-data:
  shared:
