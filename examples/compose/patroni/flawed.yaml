services:
  node1: &asynchronous
    environment:
      SYNCHRONOUS_MODE: "false"
  node2: *asynchronous
  node3: *asynchronous
