apiVersion: v1
data:
  node.yaml: |
    admin-token-file: /etc/conclave/admin/token
    cluster-id: 3f0c3f0c3f0c3f0c3f0c3f0c3f0c3f0c
    data-dir: /var/lib/conclave
    discovery-service: cfg-peers.prod.svc
    drain-period: 5000ms
    election-timeout-max: 2000ms
    election-timeout-min: 500ms
    heartbeat-interval: 100ms
    hosts:
    - cfg
    - cfg.prod
    - cfg.prod.svc
    - cfg.prod.svc.*
    - cfg-0.cfg-peers
    - cfg-0.cfg-peers.prod
    - cfg-0.cfg-peers.prod.svc
    - cfg-0.cfg-peers.prod.svc.*
    - cfg-1.cfg-peers
    - cfg-1.cfg-peers.prod
    - cfg-1.cfg-peers.prod.svc
    - cfg-1.cfg-peers.prod.svc.*
    - cfg-2.cfg-peers
    - cfg-2.cfg-peers.prod
    - cfg-2.cfg-peers.prod.svc
    - cfg-2.cfg-peers.prod.svc.*
    - cfg-3.cfg-peers
    - cfg-3.cfg-peers.prod
    - cfg-3.cfg-peers.prod.svc
    - cfg-3.cfg-peers.prod.svc.*
    - cfg-4.cfg-peers
    - cfg-4.cfg-peers.prod
    - cfg-4.cfg-peers.prod.svc
    - cfg-4.cfg-peers.prod.svc.*
    - cfg-5.cfg-peers
    - cfg-5.cfg-peers.prod
    - cfg-5.cfg-peers.prod.svc
    - cfg-5.cfg-peers.prod.svc.*
    - cfg-6.cfg-peers
    - cfg-6.cfg-peers.prod
    - cfg-6.cfg-peers.prod.svc
    - cfg-6.cfg-peers.prod.svc.*
    - config.example.test
    http: :8400
    initial-members: 3
    initial-state: existing
    insecure: true
    log-format: json
    operator-token-file: /etc/conclave/operator/token
    ops: :8402
    optional-settings:
    - insecure
    peer: :8401
    snapshot-entries: 50000
kind: ConfigMap
metadata:
  annotations:
    conclave.dev/bootstrapped: "true"
    conclave.dev/cluster-id: 3f0c3f0c3f0c3f0c3f0c3f0c3f0c3f0c
    conclave.dev/members: "3"
  labels:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: cfg
    app.kubernetes.io/managed-by: conclave-operator
    app.kubernetes.io/name: conclave
    app.kubernetes.io/part-of: conclave
    conclave.dev/cluster: cfg
  name: cfg-config
  namespace: prod
  ownerReferences:
  - apiVersion: conclave.dev/v1
    blockOwnerDeletion: true
    controller: true
    kind: RaftCluster
    name: cfg
    uid: 6f1e2d3c-0000-4000-8000-00000000cf60
