# A password that goes from a Secret through the store into a pod, and into no
# ConfigMap. In production.yaml, add {name: shop, sensitive: [db/password]} to
# spec.store.namespaces and apply that file. Then:
#
#   kubectl -n shop create secret generic db-login --from-literal=password=...
#   kubectl -n shop label secret db-login conclave.dev/import=true
#   kubectl -n shop apply -f password.yaml
#   kubectl -n shop logs deployment/db-user
apiVersion: conclave.dev/v1
kind: ConfigSet
metadata:
  name: db
spec:
  cluster: {name: cfg}
  prefix: db/
  data:
    user: checkout
  secretData:
    password: {name: db-login, key: password}
---
apiVersion: conclave.dev/v1
kind: ConfigExport
metadata:
  name: db # also the Secret's name
spec:
  cluster: {name: cfg}
  source: {prefix: db/}
  target: Secret
  format: Env
  # This needs the chart value rbac.restartWorkloads=true.
  restart:
  - {kind: Deployment, name: db-user}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: db-user
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: db-user}
  template:
    metadata:
      labels: {app.kubernetes.io/name: db-user}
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
        command: [sh, -c, 'while echo "$USER has a password of ${#PASSWORD} characters"; do sleep 3600; done']
        envFrom:
        - secretRef: {name: db}
        resources:
          requests: {cpu: 50m, memory: 16Mi}
          limits: {memory: 64Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
