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
{{- $access := dict "TLS" (include "whale.tlsSecret" .) "TOKENS" (include "whale.tokensSecret" .)
      "HAS_OWN_TLS" .Values.tls.existingSecret "HAS_OWN_TOKENS" .Values.tokens.existingSecret
      "DNS_NAMES" (join " " $names) "MORE_NAMES" (print "DNS:" (join ",DNS:" $more)) }}
{{- /* In base64, or Kubernetes would expand their variables. */}}
{{- $flags := dict "server" (include "whale.serverArgs" . | fromYamlArray)
      "coordinator" (include "whale.coordinatorArgs" . | fromYamlArray) | toJson | b64enc }}
{{- $fixed := dict "FLAGS" $flags "VOLUME_MIB" (include "whale.volumeMib" .) "STORAGE_CLASS" .Values.storage.className
      "CLAIMS" (print "app.kubernetes.io/name=whale,app.kubernetes.io/component=server,app.kubernetes.io/instance=" .Release.Name) }}
{{- /* Refused values must not reach the certificate, so they are checked first. */}}
{{ include "whale.job" (dict "root" . "component" "access" "account" "hooks" "scripts" "fixed.sh access.sh"
      "hook" (list "pre-install,pre-upgrade,pre-rollback" 1) "env" (merge $fixed $access)) }}
