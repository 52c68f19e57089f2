{{- $name := include "whale.name" . }}
{{- $domain := include "whale.domain" . }}
{{- /* The names that a certificate must have. */}}
{{- $names := include "whale.coordinators" . | replace ":7400" "" | splitList "," | concat .Values.tls.extraNames }}
{{- range until (int .Values.servers) }}
{{- $names = append $names (printf "%s-%d.%s.%s" $name (add1 .) $name $domain) }}
{{- end }}
{{- if and .Values.gateway.enabled .Values.gateway.tls }}
{{- $names = append $names (printf "%s-redis.%s" $name $domain) }}
{{- end }}
{{- /* The chart's own also has these. */}}
{{- $more := list "localhost" (printf "*.%s.%s" $name $domain) }}
{{- range $service := list "coordinator" "redis" }}
{{- range list "" (print "." $.Release.Namespace) (print "." $.Release.Namespace ".svc") (print "." $domain) }}
{{- $more = append $more (print $name "-" $service .) }}
{{- end }}
{{- end }}
{{- $pod := dict "root" . "component" "access" "account" "hooks" "script" "access.sh" }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-access
  annotations: {{ include "whale.hook" (list "pre-install,pre-upgrade,pre-rollback" 1) }}
spec:
  backoffLimit: 0
  template:
    {{- include "whale.pod" $pod | nindent 4 }}
      restartPolicy: Never
      containers:
        {{- include "whale.container" $pod | nindent 8 }}
            - {name: TLS, value: {{ include "whale.tlsSecret" . | quote }}}
            - {name: TOKENS, value: {{ include "whale.tokensSecret" . | quote }}}
            - {name: HAS_OWN_TLS, value: {{ quote .Values.tls.existingSecret }}}
            - {name: HAS_OWN_TOKENS, value: {{ quote .Values.tokens.existingSecret }}}
            - {name: DNS_NAMES, value: {{ join " " $names | quote }}}
            - {name: MORE_NAMES, value: "DNS:{{ join ",DNS:" $more }}"}
