apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "conclave.fullname" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "conclave.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicaCount }}
  selector:
    matchLabels:
      {{- include "conclave.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- mergeOverwrite (include "conclave.labels" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: operator
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ include "conclave.serviceAccountName" . | quote }}
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        {{- include "conclave.podSecurityContext" . | nindent 8 }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- include "conclave.pullSecrets" $ | nindent 8 }}
      {{- end }}
      containers:
        - name: operator
          image: {{ include "conclave.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy | quote }}
          command: ["/operator"]
          args:
            - {{ printf "--leader-elect-namespace=%s" .Release.Namespace | quote }}
            - {{ printf "--own-namespace=%s" .Release.Namespace | quote }}
            - {{ printf "--own-labels=app.kubernetes.io/name=conclave-operator,app.kubernetes.io/instance=%s" .Release.Name | quote }}
            - "--concurrency={{ .Values.concurrency }}"
            - "--log-format={{ .Values.log.format }}"
            - "--log-level={{ .Values.log.level }}"
            - "--metrics-address={{ if .Values.metrics.enabled }}:{{ .Values.metrics.port }}{{ else }}0{{ end }}"
            {{- if .Values.rbac.restartWorkloads }}
            - --restart-workloads
            {{- end }}
            {{- $maxUpgrades := dig "maxConcurrent" 1 (.Values.upgrade | default dict) | int }}
            {{- if ne $maxUpgrades 1 }}
            - "--max-concurrent-upgrades={{ $maxUpgrades }}"
            {{- end }}
            {{- with .Values.jwksURL }}
            - {{ printf "--jwks-url=%s" . | quote }}
            {{- end }}
            {{- with (.Values.proxy).url }}
            {{- /* A pattern in the schema would print the URL with its password, and give no reason. */}}
            {{- if not (regexMatch "^https?://[-.:\\[\\]a-zA-Z0-9]+/?$" .) }}
            {{- fail "proxy.url must be like http://HOST:PORT, without a path or credentials: every namespace with a RaftCluster can read it" }}
            {{- end }}
            - {{ printf "--proxy-url=%s" . | quote }}
            {{- with $.Values.proxy.noProxy }}
            - {{ printf "--no-proxy=%s" (join "," .) | quote }}
            {{- end }}
            {{- end }}
            {{- with (.Values.prometheus).url }}
            - {{ printf "--prometheus-url=%s" . | quote }}
            {{- end }}
            {{- if (.Values.prometheus).secretName }}
            {{- $_ := required "prometheus.secretName needs prometheus.url" .Values.prometheus.url }}
            - --prometheus-secret-dir=/etc/conclave/prometheus
            {{- end }}
            {{- with include "conclave.namespaces" . | fromJsonArray }}
            - {{ printf "--watch-namespaces=%s" (join "," .) | quote }}
            {{- end }}
          env:
            - name: CONCLAVE_NODE_IMAGE
              value: {{ include "conclave.image" . | quote }}
            {{- if .Values.watchNamespaces }}
            - name: CONCLAVE_FINALIZER_ROLE
              value: {{ printf "%s-finalizer" (include "conclave.fullname" .) | quote }}
            {{- end }}
            # Most of what the operator holds is its cache, which changes little:
            # it collects sooner than Go does by itself, and sooner still near its limit.
            - name: GOGC
              value: "25"
            - name: GOMEMLIMIT
              valueFrom:
                resourceFieldRef:
                  resource: limits.memory
                  # Without it the API server stores "0", which GitOps tools report as drift.
                  divisor: "1"
          ports:
            - name: health
              containerPort: 8081
            {{- if .Values.metrics.enabled }}
            - name: metrics
              containerPort: {{ .Values.metrics.port }}
            {{- end }}
          livenessProbe:
            httpGet:
              path: /healthz
              port: health
            periodSeconds: 10
            timeoutSeconds: 5
            # Allow a minute, because a restart doesn't help an operator that only lacks CPU.
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
      {{- with (.Values.prometheus).secretName }}
          volumeMounts:
            - name: prometheus
              mountPath: /etc/conclave/prometheus
              readOnly: true
      volumes:
        - name: prometheus
          secret:
            secretName: {{ . | quote }}
            # A missing Secret stops only the checks, not the operator.
            optional: true
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
