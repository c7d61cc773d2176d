name: lock

x-zabsim:
  about: Three static Go programs contend for go-zookeeper's lock.
  duration: 60s
  zookeeper: built-in

x-zookeeper: &zookeeper
  image: oci:../../../target/images:zookeeper-3.9
  restart: always
  env_file: ../ensemble.env
  healthcheck:
    test: [CMD, zkServer.sh, status]
    interval: 10s
    timeout: 5s
    retries: 6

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

  worker:
    image: oci:../../../target/images:lock
    restart: on-failure
    deploy:
      replicas: ${LOCK_WORKERS:-3}
    environment:
      LOCK_SERVERS: zoo1:2181,zoo2:2181,zoo3:2181
    depends_on:
      zoo1: { condition: service_healthy }
      zoo2: { condition: service_healthy }
      zoo3: { condition: service_healthy }
    x-zabsim:
      claims:
        what: lock
        from: " acquired the lock"
        until: " released the lock"
        within: 30s
