{{- $pod := dict "root" . "component" "scale" "token" "admin" }}
{{- /* From the flags, since coordinator.extraArgs may override the value. */}}
{{- $flags := include "whale.coordinatorArgs" . | fromYamlArray | join " " }}
{{- $replicas := regexFindAll "--replicas[= ][0-9]+" $flags -1 | last | regexFind "[0-9]+" }}
{{- $scale := dict "SERVERS" .Values.servers "REPLICAS" $replicas "WORKERS" (include "whale.workers" .)
      "DRAIN_SECONDS" (int .Values.drainTimeoutSeconds) }}
{{- $ready := dict "CHANGE" (include "whale.change" .) "ALLOWED" (.Values.allowDegraded | default "")
      "POOL_MIB" (include "whale.mib" .Values.poolSize) "READS" (.Values.reads | default "")
      "SYNCS" (.Values.syncs | default "all")
      "TLS" (include "whale.tlsSecret" .) "TOKEN_SECONDS" 180 "SETTLE_SECONDS" 20 }}
{{- range list "upgrade" "rollback" }}
{{ include "whale.job" (merge (dict "name" . "hook" (list (print "pre-" .) 2) "account" "hooks"
      "scripts" "ready.sh scale.sh" "env" (merge (dict "EVENT" .) $scale $ready)) $pod) }}
---
{{- end }}
# For a cluster that did not run before. It is no hook, since `--wait` would hold that back
# until the servers that it admits are ready.
{{ include "whale.job" (merge (dict "name" "admit" "restart" "OnFailure" "scripts" "scale.sh" "env" $scale) $pod) }}
