{{- /* What the schema of the values cannot say. */}}
{{- $name := include "whale.name" . }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" $name) }}
{{- fail (print $name " cannot name the services: use a release name of up to 34 characters that begins with a letter and has no dot") }}
{{- end }}
{{- with .Values }}
{{- if not .image }}
{{- fail "no image is named: build deploy/Dockerfile, push it, and give --set image=NAME:TAG" }}
{{- end }}
{{- if lt (int .servers) (int .replicas) }}
{{- fail (printf "servers=%v cannot hold replicas=%v of each shard: raise servers, or lower replicas" .servers .replicas) }}
{{- end }}
{{- $pool := include "whale.mib" .poolSize | int64 }}
{{- $workers := include "whale.workers" $ | int }}
{{- range regexFindAll "--workers[= ][^ ]*" (join " " .server.extraArgs) -1 }}
{{- if or (gt $workers 1) (not (regexMatch "[= ]1$" .)) }}
{{- fail (printf "memory and volume would not follow %s in server.extraArgs: set server.workers instead" .) }}
{{- end }}
{{- end }}
{{- $shards := (include "whale.placement" $ | fromJson).shards | int }}
{{- if lt $shards $workers }}
{{- fail (printf "shards=%v would leave some of server.workers=%d idle: set shards=%d" $shards $workers (mul 3 $workers)) }}
{{- end }}
{{- if and (gt $workers 1) (gt (int .servers) 99) }}
{{- fail "server.workers allows at most 99 pods: lower servers" }}
{{- end }}
{{- range $label, $_ := include "whale.labels" (list $ "any") | fromYaml }}
{{- if hasKey ($.Values.podLabels | default dict) $label }}
{{- fail (printf "the chart selects its pods by %s: remove it from podLabels" $label) }}
{{- end }}
{{- end }}
{{- $least := div (add $shards $workers -1) $workers | mul 64 | add 64 }}
{{- if lt $pool $least }}
{{- fail (printf "poolSize=%s is too small for shards=%v: give at least %dMi" .poolSize $shards $least) }}
{{- end }}
{{- if and .server.memory (not .storage.dax) (lt (include "whale.mib" .server.memory | int64) (add 256 $pool | mul $workers)) }}
{{- fail (printf "the pool is kept in memory, and server.memory=%s is too little for poolSize=%s: give at least %dMi, or lower poolSize" .server.memory .poolSize (add 256 $pool | mul $workers)) }}
{{- end }}
{{- if and .storage.size (le (include "whale.mib" .storage.size | int64) (mul $pool $workers)) }}
{{- fail (printf "storage.size=%s has no room for poolSize=%s: raise storage.size, or lower poolSize" .storage.size .poolSize) }}
{{- end }}
{{- end }}
