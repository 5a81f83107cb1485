# flagd runs as a sidecar and reads feature flags in two layers: base/ defines a
# flag, and prod/ turns it on. The application asks flagd at 127.0.0.1.
#
# Apply it in namespace shop, beside RaftCluster cfg. Add this rule to the
# entry shop of that cluster's spec.store.namespaces:
#
#   {who: [anonymous], may: [read], keys: [base/, prod/]}
#
# That lets any pod read the flags. To give flagd a store token instead, see docs/use/flags.md.
#
#   kubectl logs deployment/flag-reader
apiVersion: conclave.dev/v1
kind: ConfigSet
metadata:
  name: flags-base
spec:
  cluster: {name: cfg}
  prefix: base/flags/
  data:
    new-checkout: '{"state": "ENABLED", "variants": {"on": true, "off": false}, "defaultVariant": "off"}'
  mediaTypes: {new-checkout: application/json}
---
apiVersion: conclave.dev/v1
kind: ConfigSet
metadata:
  name: flags-prod
spec:
  cluster: {name: cfg}
  prefix: prod/flags/
  data:
    new-checkout: '{"defaultVariant": "on"}'
  mediaTypes: {new-checkout: application/json}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: flag-reader
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: flag-reader}
  template:
    metadata:
      labels: {app.kubernetes.io/name: flag-reader}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 2
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: {type: RuntimeDefault}
      initContainers:
      - name: flagd
        image: ghcr.io/open-feature/flagd:v0.18.2
        restartPolicy: Always
        args:
        - start
        - '--sources=[{"provider": "http", "uri": "http://cfg:8400/v1/render/shop?prefix=base/&overlay=prod/", "interval": 1, "timeoutS": 10}]'
        startupProbe:
          httpGet: {path: /readyz, port: 8014}
          periodSeconds: 1
          failureThreshold: 60
        resources:
          requests: {cpu: 50m, memory: 64Mi}
          limits: {memory: 256Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
      containers:
      - name: app
        image: curlimages/curl:8.17.0
        command:
        - sh
        - -c
        - |
          while sleep 5; do
            curl -sS -w '\n' --json '{"context": {}}' http://127.0.0.1:8016/ofrep/v1/evaluate/flags/new-checkout
          done
        resources:
          requests: {cpu: 50m, memory: 16Mi}
          limits: {memory: 64Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
