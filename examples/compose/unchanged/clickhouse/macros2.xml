<yandex>
  <macros>
    <shard>01</shard>
    <replica>clickhouse2</replica>
  </macros>
</yandex>
