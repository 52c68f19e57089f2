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
{{- fail (printf "servers=%v cannot hold replicas=%v of each shard: raise servers, or lower replicas for a new cluster" .servers .replicas) }}
{{- end }}
{{- $pool := include "whale.mib" .poolSize | int64 }}
{{- $least := mul 64 .shards | add 64 }}
{{- if lt $pool $least }}
{{- fail (printf "poolSize=%s is too small for shards=%v: give at least %dMi" .poolSize .shards $least) }}
{{- end }}
{{- if and .server.memory (not .storage.dax) (lt (include "whale.mib" .server.memory | int64) (add $pool 256)) }}
{{- fail (printf "the pool is kept in memory, and server.memory=%s is too little for poolSize=%s: give at least %dMi, or lower poolSize" .server.memory .poolSize (add $pool 256)) }}
{{- end }}
{{- if and .storage.size (le (include "whale.mib" .storage.size | int64) $pool) }}
{{- fail (printf "storage.size=%s has no room for poolSize=%s: raise storage.size, or lower poolSize" .storage.size .poolSize) }}
{{- end }}
{{- end }}
