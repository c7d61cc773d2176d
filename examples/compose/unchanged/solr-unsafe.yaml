# With its data on tmpfs, a node restarts without its cores, so its replicas stay down.
services:
  solr1: &in-memory
    volumes:
      - type: tmpfs
        target: /var/solr
  solr2: *in-memory
