# Values for production: two operators on different nodes.
#
#   helm upgrade --install conclave charts/conclave --values charts/conclave/values-production.yaml ...
#
# Only the operator takes a cut-off or vanished member out of the client Service. A single
# operator can be lost together with that member's node.
replicaCount: 2

topologySpreadConstraints:
  - topologyKey: kubernetes.io/hostname
    maxSkew: 1
    whenUnsatisfiable: DoNotSchedule
    # Ignore nodes that can't run the operator, such as those that are cordoned or down.
    nodeTaintsPolicy: Honor
    labelSelector:
      matchLabels:
        app.kubernetes.io/name: conclave-operator
    # Count only this installation's pods of this version. Otherwise an upgrade could put
    # both new pods on one node.
    matchLabelKeys: [app.kubernetes.io/instance, pod-template-hash]
