<yandex>
  <macros>
    <shard>01</shard>
    <replica>clickhouse1</replica>
  </macros>
</yandex>
