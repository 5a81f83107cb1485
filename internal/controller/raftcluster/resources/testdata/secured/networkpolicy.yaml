apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: cfg
    app.kubernetes.io/managed-by: conclave-operator
    app.kubernetes.io/name: conclave
    app.kubernetes.io/part-of: conclave
    conclave.dev/cluster: cfg
  name: cfg
  namespace: prod
  ownerReferences:
  - apiVersion: conclave.dev/v1
    blockOwnerDeletion: true
    controller: true
    kind: RaftCluster
    name: cfg
    uid: 6f1e2d3c-0000-4000-8000-00000000cf60
spec:
  ingress:
  - from:
    - podSelector:
        matchLabels:
          conclave.dev/cluster: cfg
    ports:
    - port: 8401
      protocol: TCP
  - from:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: ops
      podSelector:
        matchLabels:
          app.kubernetes.io/name: conclave-operator
    ports:
    - port: 8402
      protocol: TCP
  - from:
    - podSelector: {}
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: ops
      podSelector:
        matchLabels:
          app.kubernetes.io/name: conclave-operator
    ports:
    - port: 8443
      protocol: TCP
  podSelector:
    matchLabels:
      conclave.dev/cluster: cfg
  policyTypes:
  - Ingress
