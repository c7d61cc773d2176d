services:
  zookeeper:
    image: oci:../../../target/images:zookeeper-3.9
    restart: unless-stopped
    ports:
      - "2181:2181"
    volumes:
      - zookeeper-data:/data
      - zookeeper-datalog:/datalog

  clickhouse1:
    image: oci:../../../target/images:clickhouse
    hostname: clickhouse1
    restart: unless-stopped
    depends_on:
      - zookeeper
    ports:
      - "8123:8123"
      - "9000:9000"
    volumes:
      - ./clickhouse/cluster.xml:/etc/clickhouse-server/config.d/cluster.xml:ro
      - ./clickhouse/macros1.xml:/etc/clickhouse-server/config.d/macros.xml:ro
      - clickhouse1-data:/var/lib/clickhouse

  clickhouse2:
    image: oci:../../../target/images:clickhouse
    hostname: clickhouse2
    restart: unless-stopped
    depends_on:
      - zookeeper
    ports:
      - "8124:8123"
      - "9001:9000"
    volumes:
      - ./clickhouse/cluster.xml:/etc/clickhouse-server/config.d/cluster.xml:ro
      - ./clickhouse/macros2.xml:/etc/clickhouse-server/config.d/macros.xml:ro
      - clickhouse2-data:/var/lib/clickhouse

volumes:
  clickhouse1-data:
  clickhouse2-data:
  zookeeper-data:
  zookeeper-datalog:
