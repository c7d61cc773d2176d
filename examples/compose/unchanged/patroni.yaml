x-patroni: &patroni
  image: oci:../../../target/images:patroni
  restart: unless-stopped
  depends_on:
    - zookeeper

x-environment: &environment
  PATRONI_SCOPE: demo
  PATRONI_ZOOKEEPER_HOSTS: "'zookeeper:2181'"
  PATRONI_SUPERUSER_USERNAME: postgres
  PATRONI_SUPERUSER_PASSWORD: example
  PATRONI_REPLICATION_USERNAME: replicator
  PATRONI_REPLICATION_PASSWORD: example
  SYNCHRONOUS_MODE: "true"

services:
  zookeeper:
    image: oci:../../../target/images:zookeeper-3.9
    restart: unless-stopped
    ports:
      - "2181:2181"
    volumes:
      - zookeeper-data:/data
      - zookeeper-datalog:/datalog

  patroni1:
    <<: *patroni
    hostname: patroni1
    environment:
      <<: *environment
      PATRONI_NAME: patroni1
    ports:
      - "5432:5432"
      - "8008:8008"
    volumes:
      - ../patroni/cluster.yml:/etc/patroni/20-cluster.yml:ro
      - patroni1-data:/var/lib/postgresql/data

  patroni2:
    <<: *patroni
    hostname: patroni2
    environment:
      <<: *environment
      PATRONI_NAME: patroni2
    ports:
      - "5433:5432"
      - "8009:8008"
    volumes:
      - ../patroni/cluster.yml:/etc/patroni/20-cluster.yml:ro
      - patroni2-data:/var/lib/postgresql/data

  patroni3:
    <<: *patroni
    hostname: patroni3
    environment:
      <<: *environment
      PATRONI_NAME: patroni3
    ports:
      - "5434:5432"
      - "8010:8008"
    volumes:
      - ../patroni/cluster.yml:/etc/patroni/20-cluster.yml:ro
      - patroni3-data:/var/lib/postgresql/data

volumes:
  patroni1-data:
  patroni2-data:
  patroni3-data:
  zookeeper-data:
  zookeeper-datalog:
