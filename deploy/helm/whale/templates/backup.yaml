{{- if .Values.backup.claim }}
{{- $pod := dict "root" . "component" "backup" "token" "read-only" "claim" .Values.backup.claim }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "whale.name" . }}-backup
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        {{- include "whale.pod" $pod | nindent 8 }}
          restartPolicy: Never
          containers:
            {{- include "whale.container" $pod | nindent 12 }}
              args: [backup, /var/lib/whale/{{ .Values.backup.directory }}, --timeout=30s]
{{- end }}
{{- if .Values.restore.claim }}
{{- $pod := dict "root" . "component" "restore" "token" "read-write" "claim" .Values.restore.claim }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "whale.name" . }}-restore
  annotations: {{ include "whale.hook" (list "post-install" 0) }}
spec:
  backoffLimit: 0
  template:
    {{- include "whale.pod" $pod | nindent 4 }}
      restartPolicy: Never
      containers:
        {{- include "whale.container" $pod | nindent 8 }}
          # The cluster may still be starting.
          args: [restore, /var/lib/whale/{{ .Values.restore.directory }}, --timeout=5m]
{{- end }}
