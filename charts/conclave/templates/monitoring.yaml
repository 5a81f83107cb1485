{{- /* The files are copies of config/monitoring. After helm upgrade --reuse-values, any value may be absent. */ -}}
{{- $values := .Values.monitoring | default dict }}
{{- $name := include "conclave.fullname" . }}
{{- $own := include "conclave.labels" . | fromYaml }}
{{- $labels := merge (dict) ($values.labels | default dict) $own }}
{{- $metadata := dict "name" $name "namespace" .Release.Namespace "labels" $labels }}

{{- if ($values.alerts).enabled }}
---
{{ set (.Files.Get "files/alerts.yaml" | fromYaml) "metadata" $metadata | toYaml }}
{{- end }}

{{- if ($values.podMonitors).enabled }}
{{- $sources := .Files.Get "files/monitors.yaml" | splitList "\n---\n" }}
{{- if .Values.metrics.enabled }}
{{- $monitor := first $sources | fromYaml }}
{{- $_ := set $monitor.spec.selector "matchLabels" (include "conclave.selectorLabels" . | fromYaml) }}
---
{{ set $monitor "metadata" $metadata | toYaml }}
{{- end }}
{{- range $values.podMonitors.clusters }}
{{- $monitor := last $sources | fromYaml }}
{{- $endpoint := first $monitor.spec.podMetricsEndpoints }}
{{- $_ := set $monitor.spec.selector.matchLabels "conclave.dev/cluster" .name }}
{{- if not (dig "tls" true .) }}
{{- $_ = set (unset $endpoint "tlsConfig") "scheme" "http" }}
{{- else if .tlsConfig }}
{{- $_ = set $endpoint "tlsConfig" .tlsConfig }}
{{- else }}
{{- $_ = set $endpoint.tlsConfig "serverName" .name }}
{{- $_ = set $endpoint.tlsConfig.ca.configMap "name" (printf "%s-ca" .name) }}
{{- end }}
---
{{ set $monitor "metadata" (dict "name" (printf "%s-%s" $name .name) "namespace" .namespace "labels" $labels) | toYaml }}
{{- end }}
{{- end }}

{{- if ($values.dashboard).enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ printf "%s-dashboard" $name | quote }}
  namespace: {{ $values.dashboard.namespace | default .Release.Namespace | quote }}
  labels:
    {{- merge (dict) ($values.dashboard.labels | default dict) (dict "grafana_dashboard" "1") $own | toYaml | nindent 4 }}
  {{- with $values.dashboard.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  conclave.json: |
    {{- .Files.Get "files/dashboard.json" | trim | nindent 4 }}
{{- end }}
