# A sidecar serves Consul's KV API at 127.0.0.1:8500 with the pod's identity.
# The application reads the keys of configset.yaml with blocking queries.
#
# Apply it in namespace shop, beside RaftCluster cfg. Add this rule to the
# entry shop of that cluster's spec.store.namespaces:
#
#   {who: ["serviceaccount:shop/consul-reader"], may: [read], keys: [app/]}
#
# Then:
#
#   kubectl logs deployment/consul-reader
apiVersion: v1
kind: ServiceAccount
metadata:
  name: consul-reader
automountServiceAccountToken: false
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: consul-reader
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: consul-reader}
  template:
    metadata:
      labels: {app.kubernetes.io/name: consul-reader}
    spec:
      serviceAccountName: consul-reader
      terminationGracePeriodSeconds: 2
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: {type: RuntimeDefault}
      initContainers:
      - name: consul
        image: conclave:dev # use the operator's image
        restartPolicy: Always
        command: [/conclave, consul]
        args:
        - --status=:8404 # the kubelet probes the pod's IP, not 127.0.0.1
        - --endpoint=https://cfg:8443
        - --ca=/credentials/ca.crt
        - --client-token-file=/credentials/token
        env:
        - {name: GOMEMLIMIT, value: 100MiB}
        ports:
        - {name: metrics, containerPort: 8404}
        startupProbe:
          httpGet: {path: /readyz, port: 8404}
          periodSeconds: 1
          timeoutSeconds: 5
          failureThreshold: 60
        livenessProbe:
          httpGet: {path: /livez, port: 8404}
          timeoutSeconds: 5
        resources:
          requests: {cpu: 50m, memory: 32Mi}
          limits: {memory: 256Mi} # see docs/reference/limits.md#consul-adapter
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        volumeMounts:
        - {name: credentials, mountPath: /credentials, readOnly: true}
      containers:
      - name: app
        image: curlimages/curl:8.17.0
        command:
        - sh
        - -c
        - |
          while sleep 1; do
            index=$(curl -sS -w '%{stderr}%header{x-consul-index}' \
              "http://127.0.0.1:8500/v1/kv/shop/app/?recurse&index=$index" 2>&1 >&3 | grep -x '[0-9]*')
            echo
          done 3>&1
        resources:
          requests: {cpu: 50m, memory: 16Mi}
          limits: {memory: 64Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
      volumes:
      - name: credentials
        projected:
          sources:
          - serviceAccountToken: {audience: cfg.shop.svc, expirationSeconds: 86400, path: token}
          - configMap: {name: cfg-ca}
