{{- /* The template of docs/reference/raftcluster.md. crd-ref-docs starts at "gvList". */ -}}
{{- define "gvList" -}}
# Resource fields

The fields of `conclave.dev/v1`, generated from `api/v1` by `make generate`. `kubectl explain raftcluster` prints the same descriptions.
Start at [RaftCluster](#raftclusterspec), [ConfigSet](#configsetspec), [ConfigExport](#configexportspec) or [ConfigChannel](#configchannelspec). [Install](../operate/install.md) has examples.
{{ range . }}{{ range .SortedTypes }}
{{- if .Members }}{{ template "struct" . }}{{ else if hasPrefix "Operation" .Name }}{{ template "enum" . }}{{ end }}
{{- end }}{{ end }}
{{- end -}}

{{- define "struct" }}
#### {{ .Name }}

{{ .Doc }}

| field | description | default and limits |
|---|---|---|
{{ range .Members -}}
| `{{ .Name }}` {{ template "type" .Type }} | {{ template "text" .Doc }} |{{ template "limits" . }} |
{{ end }}
{{- end -}}

{{- /* Only an operation's enums get a table. The others are explained at their fields. */ -}}
{{- define "enum" }}
#### {{ .Name }}

| value | description |
|---|---|
{{ range .EnumValues -}}
| `{{ .Name }}` | {{ template "text" .Doc }} |
{{ end }}
{{- end -}}

{{- define "type" -}}
{{ $enum := or .EnumValues (and .UnderlyingType .UnderlyingType.EnumValues) -}}
{{ if and $enum (not (hasPrefix "Operation" .Name)) }}string{{ else }}{{ markdownRenderType . }}{{ end }}
{{- end -}}

{{- /* A Go comment on one line, without the name that it starts with. */ -}}
{{- define "text" -}}
{{ $text := regexReplaceAll `^\w+ (is |are )?` (. | trim | replace "\n" " ") "" -}}
{{ if $text }}{{ substr 0 1 $text | upper }}{{ substr 1 -1 $text | markdownRenderFieldDoc }}{{ end }}
{{- end -}}

{{- define "limits" -}}
{{ if and .Default (not (hasPrefix "{" .Default)) }} Default: `{{ .Default }}`.{{ end -}}
{{ range .Validation -}}
{{ if regexMatch `^M..imum: ` . }} {{ trunc 8 . }} {{ splitList " " . | last | float64 | int64 }}.
{{- else if not (hasPrefix "Optional" .) }} {{ replace "|" `\|` . }}.{{ end }}
{{- end }}
{{- end -}}
