{{- /* The template of docs/reference/resources.md. crd-ref-docs starts at "gvList". */ -}}
{{- define "gvList" -}}
# Fields of all resources

The fields of `conclave.dev/v1`, generated from `api/v1` by `make generate`: [RaftCluster](#raftcluster), [ConfigSet](#configset), [ConfigChannel](#configchannel) and [ConfigExport](#configexport).
`kubectl explain` prints the same descriptions, also those of the [bookkeeping fields](#bookkeeping). [Install](../operate/install.md) has examples.
{{ $page := dict "types" (first .).Types "shown" dict -}}

{{- /* These fields only let the operator resume its work. The last section names them, and the page omits their types. */ -}}
{{- $_ := set $page "bookkeeping" (dict
  "Operation" (list "targetMemberID" "podUID" "pvcUID" "clusterID" "fromClusterID")
  "ConfigSetStatus" (list "appliedGeneration" "appliedImports" "observedClusterID" "appliedDigest" "observedDigest" "firstDigest" "deliveredDigest" "schemaDigests")
  "ConfigChannelStatus" (list "caughtUpClusterID" "digest" "stableDigests" "awaited" "outageRetries")
  "ChannelRollout" (list "digest" "guarded" "overrides" "scheduledRetries")
  "ConfigExportStatus" (list "digest" "previousDigest" "changes" "filledOverlays" "sources" "sourceHash" "templateHash" "pairedPodSpecs" "untried")
  "ExportDelivery" (list "releaseDigest" "digest" "templateHash" "bake" "proven" "unproven" "withdrawn" "edits")
  "ExportRolloutStatus" (list "origins" "digest" "rejectedSetup" "setupChanged" "failingTime" "rescueFailed" "setAside"
    "startSeconds" "excused" "retries" "sharedTime" "progress" "failureTime" "returnTime" "noTrial" "habits" "pods"
    "shortages" "stableHash" "ownTrial")
) -}}

{{- range list "RaftCluster" "ConfigSet" "ConfigChannel" "ConfigExport" }}
{{- template "tables" (list $page (index $page.types .)) }}
{{- end }}
## Bookkeeping

These fields of the statuses only let the operator resume its work, so the tables above omit them.

| type | fields |
|---|---|
{{ range $name, $fields := $page.bookkeeping -}}
| [{{ $name }}](#{{ lower $name }}) | `{{ join "`, `" $fields }}` |
{{ end }}
{{- end -}}

{{- /* The table of a type of this API, unless the page has it already. The arguments are the page and the type. */ -}}
{{- define "tables" }}
{{- $page := first . }}
{{- $type := last . }}
{{- $isNew := and (hasSuffix "/conclave/api/v1" $type.Package) (not (hasKey $page.shown $type.Name)) }}
{{- if and $isNew $type.Fields }}
  {{- $_ := set $page.shown $type.Name true }}
  {{- template "struct" . }}
{{- else if and $isNew $type.EnumValues (hasPrefix "Operation" $type.Name) }}
  {{- template "enum" $type }}
{{- else if or $type.ValueType $type.UnderlyingType }}
  {{- template "tables" (list $page (or $type.ValueType $type.UnderlyingType)) }}
{{- end }}
{{- end -}}

{{- /* The table of a struct, followed by the tables of its fields' types. */ -}}
{{- define "struct" }}
{{- $page := first . }}
{{- $type := last . }}
{{- $fields := list }}
{{- range $type.Fields }}
  {{- if not (has .Name (get $page.bookkeeping $type.Name | default list)) }}
    {{- $fields = append $fields . }}
  {{- end }}
{{- end }}
{{ if $type.GVK }}##{{ else }}###{{ end }} {{ $type.Name }}

{{ $type.Doc }}

| field | description | default and limits |
|---|---|---|
{{ range $fields -}}
| `{{ .Name }}` {{ template "type" .Type }} | {{ template "text" .Doc }} |{{ template "limits" . }} |
{{ end }}
{{- range $fields }}{{ template "tables" (list $page .Type) }}{{ end }}
{{- end -}}

{{- /* Only an operation's enums get a table. The others are explained at their fields. */ -}}
{{- define "enum" }}
### {{ .Name }}

| value | description |
|---|---|
{{ range .EnumValues -}}
| `{{ .Name }}` | {{ template "text" .Doc }} |
{{ end }}
{{- end -}}

{{- define "type" }}
{{- $kind := toJson .Kind | trimAll `"` }}
{{- if eq $kind "SLICE" }}
  {{- template "type" .UnderlyingType }} array
{{- else if eq $kind "POINTER" }}
  {{- template "type" .UnderlyingType }}
{{- else if and (eq $kind "ALIAS") .UnderlyingType .UnderlyingType.IsBasic (not (hasPrefix "Operation" .Name)) }}
  {{- template "type" .UnderlyingType }}
{{- else }}
  {{- markdownRenderType . }}
{{- end }}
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
{{- else if not (regexMatch `^Optional|XValidation` .) }} {{ trimSuffix ": {}" . | replace "|" `\|` }}.{{ end }}
{{- end }}
{{- end -}}
