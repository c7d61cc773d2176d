# With its log on tmpfs, the broker restarts without its records.
services:
  kafka:
    volumes:
      - type: tmpfs
        target: /var/lib/kafka/data
