{{- /* Returns `shards` and `keyTags` as JSON. Where the values do not set them, an existing cluster
keeps its own. They are in the record of files/fixed.sh, or else in the flags of the pods. */}}
{{- define "whale.placement" -}}
{{- $name := include "whale.name" . }}
{{- $space := .Release.Namespace }}
{{- $workers := include "whale.workers" . | int }}
{{- $found := dict "shards" (ternary 1 (mul 3 $workers) (eq $workers 1)) "keyTags" true }}
{{- if or (kindIs "invalid" .Values.shards) (kindIs "invalid" .Values.keyTags) }}
{{- $exists := false }}
{{- with lookup "apps/v1" "StatefulSet" $space $name }}
{{- $exists = true }}
{{- range regexFindAll "--shards[= ][0-9]+" (join " " (first .spec.template.spec.containers).args) -1 }}
{{- $_ := set $found "shards" (regexFind "[0-9]+" .) }}
{{- end }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" $space (print $name "-coordinator") }}
{{- $_ := set $found "keyTags" (has "--key-tags" (first .spec.template.spec.containers).args) }}
{{- end }}
{{- /* The record outlives an uninstall, and counts only while the data does too. */}}
{{- if not $exists }}
{{- range (lookup "v1" "PersistentVolumeClaim" $space "").items }}
{{- $exists = or $exists (and (regexMatch (printf "^data-%s-[0-9]+$" $name) .metadata.name) .spec.volumeName) }}
{{- end }}
{{- end }}
{{- if $exists }}
{{- $record := (lookup "v1" "ConfigMap" $space (print $name "-fixed")).data | default dict }}
{{- with $record.shards }}{{ $_ := set $found "shards" . }}{{ end }}
{{- with $record.keyTags }}{{ $_ := set $found "keyTags" (eq . "true") }}{{ end }}
{{- end }}
{{- end }}
{{- range $key := list "shards" "keyTags" }}
{{- if not (kindIs "invalid" (index $.Values $key)) }}{{ $_ := set $found $key (index $.Values $key) }}{{ end }}
{{- end }}
{{- toJson $found }}
{{- end }}
