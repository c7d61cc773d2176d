services:
  redis-primary:
    image: oci:../../../target/images:redis
    restart: unless-stopped
    command: redis-server --appendonly yes --appendfsync always
    ports:
      - "6379:6379"
    volumes:
      - primary-data:/data

  redis-replica:
    image: oci:../../../target/images:redis
    restart: unless-stopped
    command: redis-server --appendonly yes --appendfsync always --replicaof redis-primary 6379
    depends_on:
      - redis-primary
    ports:
      - "6380:6379"
    volumes:
      - replica-data:/data

volumes:
  primary-data:
  replica-data:
