# Runs a nightly campaign as an indexed job with 16 pods. Build the image with `cargo xtask dist`.
# `nights` is a volume claim that all pods can write to. Substitute DATE to get new seeds:
#   sed "s/DATE/$(date +%Y%m%d)/g" kubernetes.yaml | kubectl create -f -
# Afterward, this command gives the result. It exits with 2 if a shard is missing or unfinished:
#   zabsim merge /nights/DATE/part-* --require-complete --out /nights/DATE/all
# Add `--after /nights/LAST/all --allow-known` to exit with 0 if no failure is new. LAST is the
# latest complete campaign. Some files can contain secrets, so share only this archive:
#   tar -czf /nights/DATE/night.tar.gz -C /nights/DATE/all --exclude=hosts --exclude=bytecode.bin .
apiVersion: batch/v1
kind: Job
metadata:
  name: zabsim-DATE
spec:
  completions: 16
  parallelism: 16
  completionMode: Indexed
  # A shard that finds a failure is not retried, and reports it in its summary. A shard that loses
  # its node is rescheduled and resumes.
  backoffLimitPerIndex: 0
  maxFailedIndexes: 16
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: zabsim
          image: zabsim:0.1.3
          command: [/usr/bin/zabsim]
          # --jobs matches the CPU request. The default is one worker per core of the node.
          args:
            [campaign, swarm, --resume, --for, 8h, --seeds, DATE000000000.., --shard, $(JOB_COMPLETION_INDEX)/16, --no-shrink,
             --jobs, "1", --out, /nights/DATE/part-$(JOB_COMPLETION_INDEX)]
          resources:
            requests: {cpu: "1", memory: 1Gi}
          volumeMounts:
            - {name: nights, mountPath: /nights}
      volumes:
        - name: nights
          persistentVolumeClaim: {claimName: nights}
