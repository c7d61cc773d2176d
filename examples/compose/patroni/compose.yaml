name: patroni

x-zabsim:
  about: In synchronous mode, Patroni loses no acknowledged commit.
  duration: 60s

x-node: &node
  image: oci:../../../target/images:patroni
  # As process 1, Patroni exits with code 0 even if it cannot reach ZooKeeper at startup.
  restart: always
  stop_grace_period: 30s
  env_file: node.env
  configs:
    - source: cluster
      target: /etc/patroni/20-cluster.yml
  depends_on:
    zookeeper: { condition: service_healthy }
  healthcheck:
    test: [CMD, pg_isready, --host=localhost, --username=postgres]
    interval: 10s
    timeout: 5s
    start_period: 60s
  x-zabsim:
    claims: { what: leader-lock, from: the leader with the lock, with_session: true }

x-client: &client
  image: oci:../../../target/images:patroni
  volumes:
    - ../../patroni/commits.py:/opt/commits.py:ro
    - results:/var/lib/postgresql/results
  depends_on:
    node1: { condition: service_healthy }
    node2: { condition: service_healthy }
    node3: { condition: service_healthy }

services:
  zookeeper:
    image: oci:../../../target/images:zookeeper-3.9
    restart: always
    volumes:
      - zookeeper-data:/data
      - zookeeper-datalog:/datalog
    healthcheck:
      test: [CMD, zkServer.sh, status]
      interval: 10s
      timeout: 5s
      retries: 6

  node1:
    <<: *node
    hostname: node1
    volumes:
      - node1-data:/var/lib/postgresql/data
  node2:
    <<: *node
    hostname: node2
    volumes:
      - node2-data:/var/lib/postgresql/data
  node3:
    <<: *node
    hostname: node3
    volumes:
      - node3-data:/var/lib/postgresql/data

  writer:
    <<: *client
    command: python3 /opt/commits.py write node1,node2,node3
    x-zabsim:
      ready: { line: "^committed " }
      protected: true
  check:
    <<: *client
    command: python3 /opt/commits.py check node1,node2,node3
    x-zabsim:
      kind: check

configs:
  cluster:
    file: cluster.yml

volumes:
  zookeeper-data:
  zookeeper-datalog:
  node1-data:
  node2-data:
  node3-data:
  results:
