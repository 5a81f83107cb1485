{{- if .Values.crd.enabled }}
{{ include "conclave.crds" (dict "root" . "file" "files/config-crds.yaml") }}
{{- end }}
