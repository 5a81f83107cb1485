# Three members, cfg-0 to cfg-2. Their memory and volumes fit 64 MiB of data plus
# 64 MiB of history; see docs/operate/sizing.md. `kubectl explain raftcluster.spec`
# describes the other fields.
#
# This cluster is OPEN: any pod that reaches it can read and change every key, and so
# decide what a protected workload runs. quickstart.yaml and production.yaml are closed.
apiVersion: conclave.dev/v1
kind: RaftCluster
metadata:
  name: cfg
spec:
  replicas: 3
  access: {} # identifies pods by their tokens, but enforces no rule
  storage:
    size: 1Gi
  pod:
    resources:
      requests:
        cpu: 100m
        memory: 256Mi
      limits:
        memory: 512Mi
