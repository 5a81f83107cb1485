# The keys of configset.yaml as variables of a Deployment that knows nothing of
# Conclave. Its pods start even while the store is down. Apply configset.yaml first.
#
#   kubectl logs deployment/app
apiVersion: conclave.dev/v1
kind: ConfigExport
metadata:
  name: app # also the ConfigMap's name
spec:
  cluster: {name: cfg}
  source: {prefix: app/}
  format: Env
  # This needs the chart value rbac.restartWorkloads=true, which the README's
  # install command sets. Without it, remove these two lines.
  restart:
  - {kind: Deployment, name: app}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: app}
  template:
    metadata:
      labels: {app.kubernetes.io/name: app}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 1
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
      - name: app
        image: curlimages/curl:8.17.0
        command: [sh, -c, 'while echo "$GREETING $DB_POOL_JSON"; do sleep 3600; done']
        envFrom:
        - configMapRef: {name: app}
        resources:
          requests: {cpu: 50m, memory: 16Mi}
          limits: {memory: 64Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
