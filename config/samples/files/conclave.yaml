# One ConfigSet holds both folders, so a change to both is one rollout.
apiVersion: conclave.dev/v1
kind: ConfigSet
metadata: {name: web}
spec:
  cluster: {name: cfg}
  prefix: web/
  dataFrom:
  - {configMapName: web-base-files, prefix: base/}
  - {configMapName: web-prod-files, prefix: prod/}
  environments:
  - name: prod # gets a ConfigChannel, a ConfigExport and a ConfigMap, all named web-prod
    # This needs the chart value rbac.restartWorkloads=true.
    restart: [{kind: Deployment, name: web}]
    channel:
      steps: ["1", "100%"]
      bake: 1m
