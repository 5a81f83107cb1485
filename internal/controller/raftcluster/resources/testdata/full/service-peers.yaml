apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: cfg
    app.kubernetes.io/managed-by: conclave-operator
    app.kubernetes.io/name: conclave
    app.kubernetes.io/part-of: conclave
    conclave.dev/cluster: cfg
  name: cfg-peers
  namespace: prod
  ownerReferences:
  - apiVersion: conclave.dev/v1
    blockOwnerDeletion: true
    controller: true
    kind: RaftCluster
    name: cfg
    uid: 6f1e2d3c-0000-4000-8000-00000000cf60
spec:
  clusterIP: None
  ports:
  - name: peer
    port: 8401
    protocol: TCP
    targetPort: peer
  - appProtocol: http
    name: ops
    port: 8402
    protocol: TCP
    targetPort: ops
  publishNotReadyAddresses: true
  selector:
    conclave.dev/cluster: cfg
  type: ClusterIP
status:
  loadBalancer: {}
