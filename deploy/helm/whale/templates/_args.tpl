{{- /* The flags of the processes. files/fixed.sh compares them with those of the running pods. */}}

{{- define "whale.serverArgs" -}}
{{- $host := printf "$(POD).%s.%s" (include "whale.name" .) (include "whale.ownDomain" .) -}}
{{- $workers := include "whale.workers" . | int -}}
- serve
- --id=$(POD_INDEX)
- --dir=/var/lib/whale/server
- --domain={{ ternary "pmem" "disk" .Values.storage.dax }}
- --pool-bytes={{ include "whale.mib" .Values.poolSize }}MiB
{{- with include "whale.scanMib" . }}
- --scan-memory-bytes={{ . }}MiB
{{- end }}
- --shards={{ (include "whale.placement" . | fromJson).shards }}
{{- if gt $workers 1 }}
- --workers={{ $workers }}
{{- end }}
- --coordinator=$(WHALE_CLUSTER)
- --http-host=0.0.0.0
{{- if .Values.zoneLabel }}
- --config=/tmp/zone.toml
{{- end }}
{{- if .Values.rdma.resource }}
- --fabric=verbs+tcp
- --fabric-listen={{ $host }}:{{ add 7411 $workers }}
- --fabric-listen-clients=0.0.0.0:7411
- --fabric-advertise-clients={{ $host }}
{{- else }}
- --fabric-listen=0.0.0.0:7411
- --fabric-advertise={{ $host }}
- --fabric-ip=$(POD_IP)
{{- end }}
{{- range .Values.server.extraArgs }}
- {{ quote . }}
{{- end }}
{{- end }}

{{- define "whale.coordinatorArgs" -}}
- coordinator
{{- with .Values.etcd.endpoints }}
- --store=etcd:{{ join "," . }}
- --store-prefix=/whale-$(NAMESPACE)/$(NAME)
{{- else }}
- --store=kubernetes:$(NAME)-state
{{- end }}
- --host=0.0.0.0
- --advertise=$(POD).{{ include "whale.ownDomain" . }}:7400
- --http-host=0.0.0.0
- --http-port=7409
- --replicas={{ .Values.replicas }}
{{- with .Values.reads }}
- --reads={{ . }}
{{- end }}
{{- if eq (.Values.syncs | default "all") "majority" }}
- --syncs=majority
{{- end }}
{{- /* The hook of an earlier chart, which checks a rollback, knows only the plain --key-tags. */}}
- --key-tags{{ if not (include "whale.placement" . | fromJson).keyTags }}=false{{ end }}
{{- range .Values.coordinator.extraArgs }}
- {{ quote . }}
{{- end }}
{{- end }}
