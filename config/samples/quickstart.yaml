# The README's cluster, for the namespace default. It refuses every request that no rule
# allows. Its one rule lets any pod read the keys under demo/, which the ConfigSet writes.
apiVersion: conclave.dev/v1
kind: RaftCluster
metadata: {name: cfg}
spec:
  replicas: 3
  store:
    namespaces:
    - name: default
      rules: [{who: [anonymous], may: [read], keys: [demo/]}]
  storage: {size: 1Gi}
  pod:
    resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {memory: 512Mi}}
---
apiVersion: conclave.dev/v1
kind: ConfigSet
metadata: {name: demo}
spec: {cluster: {name: cfg}, prefix: demo/, data: {greeting: Hello}}
