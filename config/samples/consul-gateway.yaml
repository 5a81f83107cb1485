# A shared gateway serves Consul's KV API at https://consul.shop.svc:8501. It has
# no identity: each caller sends a store token as its Consul token, and needs a rule.
#
# Apply it in namespace shop, beside RaftCluster cfg. First create its certificate
# for the name consul.shop.svc, with cert-manager or from files:
#
#   kubectl create secret tls consul-tls --cert tls.crt --key tls.key
apiVersion: v1
kind: Service
metadata:
  name: consul
spec:
  selector: {app.kubernetes.io/name: consul-gateway}
  ports:
  - {name: https, port: 8501}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: consul-gateway
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: consul-gateway}
  template:
    metadata:
      labels: {app.kubernetes.io/name: consul-gateway}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
      - name: consul
        image: conclave:dev # use the operator's image
        command: [/conclave, consul]
        args:
        - --forward-tokens
        - --listen=:8501
        - --hosts=consul,consul.shop,consul.shop.svc,consul.shop.svc.cluster.local
        - --tls-cert=/tls/tls.crt
        - --tls-key=/tls/tls.key
        - --status=:8404
        - --endpoint=https://cfg:8443
        - --ca=/ca/ca.crt
        env:
        - {name: GOMEMLIMIT, value: 640MiB}
        ports:
        - {name: https, containerPort: 8501}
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
          requests: {cpu: 100m, memory: 128Mi}
          limits: {memory: 768Mi} # see docs/reference/limits.md#consul-adapter
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        volumeMounts:
        - {name: tls, mountPath: /tls, readOnly: true}
        - {name: ca, mountPath: /ca, readOnly: true}
      volumes:
      - name: tls
        secret: {secretName: consul-tls}
      - name: ca
        configMap: {name: cfg-ca}
