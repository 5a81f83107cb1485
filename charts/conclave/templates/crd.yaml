{{- if .Values.crd.enabled }}
{{ include "conclave.crds" (dict "root" . "file" "files/crd.yaml") }}
{{- end }}
