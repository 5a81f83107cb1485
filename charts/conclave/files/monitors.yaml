# PodMonitors for the Prometheus Operator. Copy the second one for each RaftCluster,
# into that cluster's namespace. Each monitor has its own job label, which
# alerts.yaml uses to tell clusters apart.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: conclave-operator
  namespace: conclave-system
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: conclave-operator
  podMetricsEndpoints:
  - port: metrics
    honorLabels: true # keeps the RaftCluster's namespace label
---
# Allow Prometheus in the RaftCluster's spec.networkPolicy:
#
#   monitoringFrom:
#   - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: cfg
spec:
  selector:
    matchLabels:
      conclave.dev/cluster: cfg
  podMetricsEndpoints:
  - port: ops
    scheme: https # if spec.tls.mode is Disabled, use http and remove tlsConfig
    tlsConfig:
      serverName: cfg
      ca:
        configMap:
          name: cfg-ca
          key: ca.crt
