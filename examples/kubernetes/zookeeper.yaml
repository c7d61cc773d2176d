# Three ZooKeeper servers. The image's path is relative to the repository's root.
apiVersion: v1
kind: Service
metadata:
  name: zk-peers
spec:
  clusterIP: None
  # The servers must resolve each other before they can form a quorum and become ready.
  publishNotReadyAddresses: true
  selector: {app: zk}
  ports:
    - {name: quorum, port: 2888}
    - {name: election, port: 3888}
---
apiVersion: v1
kind: Service
metadata:
  name: zk
spec:
  selector: {app: zk}
  ports:
    - {name: client, port: 2181}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: zk
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: zk}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: zk
spec:
  serviceName: zk-peers
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: zk}
  template:
    metadata:
      labels: {app: zk}
    spec:
      containers:
        - name: zookeeper
          image: ./target/images:zookeeper-3.9
          command:
            - bash
            - -c
            - ZOO_MY_ID=$((${HOSTNAME##*-} + 1)) exec entrypoint.sh zkServer.sh start-foreground
          env:
            # Only the full name is in a pod's /etc/hosts, so a server can bind to it at once.
            - name: ZOO_SERVERS
              value: >-
                server.1=zk-0.zk-peers.default.svc.cluster.local:2888:3888;2181
                server.2=zk-1.zk-peers.default.svc.cluster.local:2888:3888;2181
                server.3=zk-2.zk-peers.default.svc.cluster.local:2888:3888;2181
            - {name: ZOO_DATA_LOG_DIR, value: /data}
            - {name: ZOO_4LW_COMMANDS_WHITELIST, value: "ruok,srvr"}
          ports:
            - {name: client, containerPort: 2181}
            - {name: quorum, containerPort: 2888}
            - {name: election, containerPort: 3888}
          readinessProbe:
            exec:
              command: [sh, -c, "printf srvr | nc -w 2 localhost 2181 | grep Mode"]
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            exec:
              command: [sh, -c, "printf ruok | nc -w 2 localhost 2181 | grep imok"]
            timeoutSeconds: 5
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
