{{- $name := printf "%s-test" (include "conclave.fullname" . | trunc 40 | trimSuffix "-") }}
{{- $namespace := include "conclave.firstNamespace" . }}
apiVersion: conclave.dev/v1
kind: RaftCluster
metadata:
  name: {{ $name | quote }}
  namespace: {{ $namespace | quote }}
  labels:
    {{- include "conclave.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "0"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  replicas: 1
  store:
    namespaces:
      - name: helm-test
        rules: [{who: [anonymous], may: [read, write], keys: [greeting]}]
  {{- with .Values.commonLabels }}
  inheritedMetadata:
    labels:
      {{- toYaml . | nindent 6 }}
  {{- end }}
  image:
    pullPolicy: {{ .Values.image.pullPolicy | quote }}
    {{- with .Values.image.pullSecrets }}
    pullSecrets:
      {{- include "conclave.pullSecrets" $ | nindent 6 }}
    {{- end }}
  pod:
    # A quota or LimitRange that admits the operator's pod admits these values too.
    resources:
      {{- /* The RaftCluster's schema takes a quantity such as 0.5 only as a string. */}}
      {{- $resources := dict }}
      {{- range $kind, $quantities := pick (.Values.resources | default dict) "requests" "limits" }}
      {{- $texts := dict }}
      {{- range $name, $quantity := $quantities }}
      {{- $_ := set $texts $name (toString $quantity) }}
      {{- end }}
      {{- $_ := set $resources $kind $texts }}
      {{- end }}
      {{- toYaml $resources | nindent 6 }}
    {{- if .Values.platformAssignsIDs }}
    securityContext: {}
    {{- end }}
    {{- include "conclave.testScheduling" . | indent 4 }}
  storage:
    size: 1Gi
    {{- if not (kindIs "invalid" .Values.test.storageClassName) }}
    storageClassName: {{ .Values.test.storageClassName | quote }}
    {{- end }}
    retention:
      whenDeleted: Delete
---
# The programs speak TLS with the cluster. They wait while nobody listens behind the Service. Before it has a name at
# all they fail, and are started again until the pod's time is up. The pod has another
# name than the Service, which would stand for the pod itself in it otherwise.
apiVersion: v1
kind: Pod
metadata:
  name: {{ printf "%s-client" $name | quote }}
  namespace: {{ $namespace | quote }}
  labels: # not the operator's, whom more is let in
    app.kubernetes.io/name: conclave-test
    app.kubernetes.io/instance: {{ .Release.Name | quote }}
    app.kubernetes.io/component: test
    app.kubernetes.io/part-of: conclave
    app.kubernetes.io/managed-by: {{ .Release.Service | quote }}
    {{- with .Values.commonLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: OnFailure
  activeDeadlineSeconds: 240
  automountServiceAccountToken: false
  enableServiceLinks: false
  {{- include "conclave.testScheduling" . | indent 2 }}
  securityContext:
    {{- include "conclave.podSecurityContext" . | nindent 4 }}
  {{- with .Values.image.pullSecrets }}
  imagePullSecrets:
    {{- include "conclave.pullSecrets" $ | nindent 4 }}
  {{- end }}
  volumes: # the pod starts once the operator has made it
    - name: authorities
      configMap:
        name: {{ printf "%s-ca" $name | quote }}
  initContainers:
    - name: write
      command: ["/conclave", "put", "helm-test", "greeting", "--value", "hello", "--timeout", "120s"]
      {{- include "conclave.testContainer" (dict "root" . "name" $name) | nindent 6 }}
  containers:
    - name: read
      command: ["/conclave", "get", "helm-test", "greeting", "--timeout", "120s"]
      {{- include "conclave.testContainer" (dict "root" . "name" $name) | nindent 6 }}
