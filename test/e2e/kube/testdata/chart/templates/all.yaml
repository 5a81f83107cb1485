{{- /* Each entry of the value "maps" is a ConfigMap of variables. Later names override earlier ones. */ -}}
{{- range $name, $data := .Values.maps }}
apiVersion: v1
kind: ConfigMap
metadata: {name: web-{{ $name }}, labels: {team: shop}}
data: {{ toJson $data }}
---
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata:
      labels: {app: web}
      annotations: {checksum/config: {{ toJson .Values.maps | sha256sum | quote }}}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 1
      securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
      - name: app
        image: conclave-web:v1
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 2, timeoutSeconds: 5}
        envFrom:
        {{- range $name, $_ := .Values.maps }}
        - configMapRef: {name: web-{{ $name }}}
        {{- end }}
