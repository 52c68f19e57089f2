{{- /* A server's peak memory, in MiB: pool + index + scans + 256 (docs/deploy.md, "Size"). */}}

{{- define "whale.fixedMib" -}}
{{ add (ternary 0 (include "whale.mib" .Values.poolSize) .Values.storage.dax) 256 }}
{{- end }}

{{- define "whale.indexMib" -}}
{{ div (add (mul (int64 .Values.server.keys) 22) 1048575) 1048576 | default 256 }}
{{- end }}

{{- /* Of a pod: each worker is a server. */}}
{{- define "whale.peakMib" -}}
{{ add (include "whale.fixedMib" .) (include "whale.indexMib" .) (div (include "whale.mib" .Values.poolSize) 2) | mul (include "whale.workers" .) }}
{{- end }}

{{- /* What a small server.memory leaves for scans; empty if they keep their limit. Without
server.keys, the index gets at most half of the spare memory. */}}
{{- define "whale.scanMib" -}}
{{- if and .Values.server.memory (not (contains "--scan-memory-bytes" (join " " .Values.server.extraArgs))) }}
{{- $spare := sub (div (include "whale.mib" .Values.server.memory) (include "whale.workers" .)) (include "whale.fixedMib" .) }}
{{- $scans := max 32 (sub $spare (include "whale.indexMib" .)) (ternary (div $spare 2) 0 (empty .Values.server.keys)) }}
{{- if lt $scans (div (include "whale.mib" .Values.poolSize) 2) }}{{ $scans }}{{ end }}
{{- end }}
{{- end }}
