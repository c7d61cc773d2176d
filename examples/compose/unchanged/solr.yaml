services:
  zookeeper:
    image: oci:../../../target/images:zookeeper-3.9
    restart: unless-stopped
    ports:
      - "2181:2181"
    volumes:
      - zookeeper-data:/data
      - zookeeper-datalog:/datalog

  solr1:
    image: oci:../../../target/images:solr
    restart: unless-stopped
    depends_on:
      - zookeeper
    environment:
      ZK_HOST: zookeeper:2181
      SOLR_HOST: solr1
    ports:
      - "8981:8983"
    volumes:
      - solr1-data:/var/solr

  solr2:
    image: oci:../../../target/images:solr
    restart: unless-stopped
    depends_on:
      - zookeeper
    environment:
      ZK_HOST: zookeeper:2181
      SOLR_HOST: solr2
    ports:
      - "8982:8983"
    volumes:
      - solr2-data:/var/solr

volumes:
  solr1-data:
  solr2-data:
  zookeeper-data:
  zookeeper-datalog:
