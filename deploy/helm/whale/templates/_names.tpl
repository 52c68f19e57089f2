{{- define "whale.name" -}}
{{ .Release.Name }}{{ if not (contains "whale" .Release.Name) }}-whale{{ end }}
{{- end }}

{{- define "whale.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- /* For pods. A copy of them in another namespace must not call the original cluster. */}}
{{- define "whale.ownDomain" -}}
$(NAMESPACE).svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "whale.coordinators" -}}
{{- range until (int .Values.coordinators) -}}
{{ if . }},{{ end }}{{ include "whale.name" $ }}-coordinator-{{ add1 . }}.{{ include "whale.domain" $ }}:7400
{{- end }}
{{- end }}

{{- define "whale.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (print (include "whale.name" .) "-tls") }}
{{- end }}

{{- define "whale.tokensSecret" -}}
{{ .Values.tokens.existingSecret | default (print (include "whale.name" .) "-tokens") }}
{{- end }}

{{- /* Takes a list: the context and the component. */}}
{{- define "whale.labels" -}}
{app.kubernetes.io/name: whale, app.kubernetes.io/instance: {{ quote (first .).Release.Name }}, app.kubernetes.io/component: {{ last . }}}
{{- end }}

{{- /* Takes a size in Mi or Gi. */}}
{{- define "whale.mib" -}}
{{ mul (regexFind "[0-9]+" .) (ternary 1024 1 (hasSuffix "Gi" .)) }}
{{- end }}

{{- /* With --reuse-values, a release of an older chart has none of the newer values. So the
templates repeat their defaults. */}}
{{- define "whale.workers" -}}
{{ .Values.server.workers | default 1 }}
{{- end }}

{{- define "whale.volumeMib" -}}
{{- $pool := include "whale.mib" .Values.poolSize | mul (include "whale.workers" .) -}}
{{ include "whale.mib" .Values.storage.size | int64 | default (add $pool (div $pool 10) 512) }}
{{- end }}
