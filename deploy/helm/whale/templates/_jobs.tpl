{{- /* A Job that runs scripts once. Takes the dict of whale.container, with a name, and for a hook
its events and weight. A Job cannot change, so its name does. */}}
{{- define "whale.job" -}}
{{- $template := include "whale.jobPod" . -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "whale.name" .root }}-{{ .name | default .component }}-{{ sha256sum $template | trunc 8 }}
  {{- with .hook }}
  annotations: {{ include "whale.hook" . }}
  {{- end }}
spec:
  {{- if .hook }}
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  {{- end }}
  template:
    {{- $template | nindent 4 }}
{{- end }}

{{- define "whale.jobPod" -}}
{{ include "whale.pod" . }}
  restartPolicy: {{ .restart | default "Never" }}
  containers:
    {{- include "whale.container" . | nindent 4 }}
{{- end }}

{{- /* Identifies the values of an upgrade, so that an override which --reuse-values or a file
keeps does not apply to the next one. */}}
{{- define "whale.change" -}}
change-{{ list .Chart.Version (omit .Values.AsMap "allowDegraded") | toJson | sha256sum | trunc 8 }}
{{- end }}
