# Three members, cfg-0 to cfg-2. Their memory and volumes fit 64 MiB of data plus
# 64 MiB of history; see docs/operate/sizing.md. `kubectl explain raftcluster.spec`
# describes the other fields.
#
# It refuses every request that no rule allows. Its admin needs no rule, and neither do the
# ConfigSets, ConfigChannels and ConfigExports of its namespace. A sample that reads the store
# names its rule. Add that rule to the spec, under its store namespace:
#
#   store: {namespaces: [{name: shop, rules: [RULE, ...]}]}
apiVersion: conclave.dev/v1
kind: RaftCluster
metadata:
  name: cfg
spec:
  replicas: 3
  storage:
    size: 1Gi
  pod:
    resources:
      requests:
        cpu: 100m
        memory: 256Mi
      limits:
        memory: 512Mi
