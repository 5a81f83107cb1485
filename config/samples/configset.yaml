# The keys under app/, in the store namespace that has the name of this Kubernetes
# namespace. The operator reverts any other change there. Apply it in the namespace
# of raftcluster.yaml, then:
#
#   kubectl wait --for=condition=Ready configset/app
apiVersion: conclave.dev/v1
kind: ConfigSet
metadata:
  name: app
spec:
  # For a RaftCluster elsewhere, add its namespace here, and this one to its spec.configFrom.
  cluster: {name: cfg}
  prefix: app/
  data:
    greeting: hello
    db-pool.json: '{"size": 8}'
