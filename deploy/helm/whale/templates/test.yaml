{{- $pod := dict "root" . "component" "test" "token" "read-write" "scripts" "check.sh" }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "whale.name" . }}-test
  labels: {{ (include "whale.pod" $pod | fromYaml).metadata.labels | toJson }}
  annotations: {helm.sh/hook: test, helm.sh/hook-output-log-policy: hook-failed}
spec:
  {{- (include "whale.pod" $pod | fromYaml).spec | toYaml | nindent 2 }}
  restartPolicy: Never
  containers:
    {{- include "whale.container" $pod | nindent 4 }}
        - name: IS_REDUNDANT
          value: {{ and (not .Values.oneNode) (gt (int .Values.replicas) 1) (gt (int .Values.coordinators) 1) | quote }}
