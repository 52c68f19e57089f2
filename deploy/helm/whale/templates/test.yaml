{{- $pod := dict "root" . "component" "test" "token" "read-write" "script" "check.sh" }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "whale.name" . }}-test
  annotations: {{ include "whale.hook" (list "test" 0) }}
spec:
  backoffLimit: 0
  template:
    {{- include "whale.pod" $pod | nindent 4 }}
      restartPolicy: Never
      containers:
        {{- include "whale.container" $pod | nindent 8 }}
            - name: IS_REDUNDANT
              value: {{ and (not .Values.oneNode) (gt (int .Values.replicas) 1) (gt (int .Values.coordinators) 1) | quote }}
