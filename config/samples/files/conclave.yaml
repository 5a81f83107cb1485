# One ConfigSet holds both layers, so a change to both is one rollout.
apiVersion: conclave.dev/v1
kind: ConfigSet
metadata: {name: web}
spec:
  cluster: {name: cfg}
  prefix: web/
  dataFrom:
  - {configMapName: web-base, prefix: base/}
  - {configMapName: web-prod, prefix: prod/}
---
apiVersion: conclave.dev/v1
kind: ConfigChannel
metadata: {name: web}
spec:
  cluster: {name: cfg}
  prefix: web/
  layers: [web/base/, web/prod/]
  steps: ["1", "100%"]
  bake: 1m
---
apiVersion: conclave.dev/v1
kind: ConfigExport
metadata: {name: web} # also the ConfigMap's name
spec:
  cluster: {name: cfg}
  source: {channel: web, keys: [application.yaml]}
  # These two need the chart value rbac.restartWorkloads=true.
  restart: [{kind: Deployment, name: web}]
  rollout: {trialPods: 1}
