# Plain manifests, so that tests can read them without Helm. They have each kind of reference.
apiVersion: v1
kind: ConfigMap
metadata: {name: web}
data: {MODE: ok, broken.json: "{", empty: ""}
binaryData: {logo: /w==}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: web.files}
data: {app.yaml: "pool: 8 # a comment\n"}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata:
      labels: {app: web}
      annotations: {checksum/config: abc, checksum/secret: def}
    spec:
      initContainers:
      - {name: init, image: web, envFrom: [{secretRef: {name: web}}, {configMapRef: {name: web}}]}
      containers:
      - {name: web, image: web, env: [{name: A, value: a}, {name: MODE, valueFrom: {configMapKeyRef: {name: web, key: MODE}}}]}
      volumes:
      - {name: files, configMap: {name: web.files}}
      - {name: both, projected: {sources: [{configMap: {name: kube-root-ca.crt}}, {configMap: {name: web}}]}}
