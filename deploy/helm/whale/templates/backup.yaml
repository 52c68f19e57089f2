{{- $pod := dict "root" . "resources" (.Values.backup.resources | default dict | toJson) }}
{{- with .Values.backup }}
{{- if .claim }}
{{- $env := dict "DIRECTORY" .directory "KEEP_FULL" (int .keepFull)
      "FULL_HOURS" (.fullEveryDays | default 30 | mul 24) "CLOSE_BREAK" (.closeBreak | default "") }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "whale.name" $ }}-backup
spec:
  schedule: {{ quote .schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      podFailurePolicy:
        rules: [{action: FailJob, onExitCodes: {operator: In, values: [3]}}]
      template:
        {{- include "whale.jobPod" (merge (dict "component" "backup" "token" "read-only" "claim" .claim
              "scripts" "backup.sh" "env" $env) $pod) | nindent 8 }}
{{- end }}
{{- end }}
{{- with .Values.restore }}
{{- if .claim }}
---
{{ include "whale.job" (dict "root" $ "component" "version" "account" "hooks" "claim" .claim
      "hook" (list "pre-install" 2) "scripts" "version.sh" "env" (dict "DIRECTORY" .directory)) }}
---
{{ include "whale.job" (merge (dict "component" "restore" "token" "read-write" "claim" .claim
      "hook" (list "post-install" 0) "scripts" "restore.sh" "env"
      (dict "DIRECTORY" .directory "BACKUP" (.backup | default 0 | int))) $pod) }}
{{- end }}
{{- end }}
