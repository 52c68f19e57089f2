{{- define "whale.scalePod" -}}
{{ include "whale.pod" . }}
  restartPolicy: {{ ternary "Never" "OnFailure" (hasKey . "account") }}
  containers:
    {{- include "whale.container" . | nindent 4 }}
        - {name: SERVERS, value: {{ quote .root.Values.servers }}}
        - {name: VOLUME_MIB, value: {{ include "whale.volumeMib" .root | quote }}}
        - {name: DRAIN_SECONDS, value: {{ int .root.Values.drainTimeoutSeconds | quote }}}
{{- end }}
{{- $pod := dict "root" . "component" "scale" "token" "admin" "script" "scale.sh" }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "whale.name" . }}-scale
  annotations: {{ include "whale.hook" (list "pre-upgrade,pre-rollback" 2) }}
spec:
  backoffLimit: 0
  template:
    {{- include "whale.scalePod" (merge (dict "account" "hooks") $pod) | nindent 4 }}
---
# For a cluster that did not run before. It is no hook, since `--wait` would hold that back
# until the servers that it admits are ready. A Job cannot change, so its name does.
{{- $template := include "whale.scalePod" $pod }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "whale.name" . }}-admit-{{ sha256sum $template | trunc 8 }}
spec:
  template:
    {{- $template | nindent 4 }}
            - {name: WAITS, value: "yes"}
