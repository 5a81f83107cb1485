{{- if .Values.crd.enabled }}
{{- $crd := .Files.Get "files/config-crds.yaml" }}
{{- if .Values.crd.keep }}
{{- /* The generated text stays as it is, apart from one more annotation. */}}
{{- $crd = $crd | replace "\n    controller-gen.kubebuilder.io/version:" "\n    helm.sh/resource-policy: keep\n    controller-gen.kubebuilder.io/version:" }}
{{- end }}
{{ $crd }}
{{- end }}
