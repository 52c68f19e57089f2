{{- /* A pod's template, up to its volumes. Takes a dict: root, component, the key of its
token if it has one, and optionally a claim and a service account; `offline` leaves its token out. */}}
{{- define "whale.pod" -}}
{{- $values := .root.Values -}}
metadata:
  labels: {{ merge (include "whale.labels" (list .root .component) | fromYaml) ($values.podLabels | default dict) | toJson }}
  annotations: {{ toJson $values.podAnnotations }}
spec:
  {{- /* Their variables would look like flags: WHALE_PORT. */}}
  enableServiceLinks: false
  {{- if .account }}
  serviceAccountName: {{ include "whale.name" .root }}-{{ .account }}
  {{- end }}
  automountServiceAccountToken: {{ not (or .offline (not .account)) }}
  {{- with include "whale.affinity" . | fromJson }}
  affinity: {{ toJson . }}
  {{- end }}
  securityContext: {{ toJson $values.podSecurityContext }}
  {{- range list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
  {{- if get $values . }}
  {{ . }}: {{ toJson (get $values .) }}
  {{- end }}
  {{- end }}
  volumes:
    - {name: tmp, emptyDir: {medium: Memory}}
    {{- range $values.extraVolumes }}
    - {{ toJson . }}
    {{- end }}
    {{- with .claim }}
    - {name: data, persistentVolumeClaim: {claimName: {{ quote . }}}}
    {{- end }}
    {{- if .token }}
    - name: access
      projected:
        defaultMode: 0440
        sources:
          - secret: {name: {{ include "whale.tlsSecret" .root | quote }}}
          - secret:
              name: {{ include "whale.tokensSecret" .root | quote }}
              items: [{key: {{ .token }}, path: token}]
    {{- end }}
{{- end }}

{{- /* A container. Takes the same dict, and optionally scripts of files/, their resources and
their variables. It ends with `env`, to which the caller can add. */}}
{{- define "whale.container" -}}
{{- $isServer := eq .component "server" -}}
- name: {{ .component }}
  image: {{ quote .root.Values.image }}
  imagePullPolicy: {{ .root.Values.imagePullPolicy }}
  terminationMessagePolicy: FallbackToLogsOnError
  securityContext:
    allowPrivilegeEscalation: false
    readOnlyRootFilesystem: true
    capabilities: {drop: [ALL]{{ if and $isServer .root.Values.rdma.resource }}, add: [IPC_LOCK]{{ end }}}
  {{- if .scripts }}
  command:
    - bash
    - -c
    - |
      {{- range print "api.sh " .scripts | splitList " " }}
      {{- print "files/" . | $.root.Files.Get | nindent 6 }}
      {{- end }}
  {{- $small := dict "requests" (dict "cpu" "10m" "memory" "64Mi") }}
  resources: {{ .resources | default ((.root.Values.jobs).resources | default dict | deepCopy | mergeOverwrite $small | toJson) }}
  {{- end }}
  volumeMounts:
    - {name: tmp, mountPath: /tmp}
    {{- range .root.Values.extraVolumeMounts }}
    - {{ toJson . }}
    {{- end }}
    {{- if .token }}
    - {name: access, mountPath: /etc/whale, readOnly: true}
    {{- end }}
    {{- if or $isServer .claim }}
    - {name: data, mountPath: /var/lib/whale}
    {{- end }}
  env:
    - {name: NAME, value: {{ include "whale.name" .root }}}
    - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
    {{- if .scripts }}
    - {name: RELEASE_NAMESPACE, value: {{ quote .root.Release.Namespace }}}
    {{- end }}
    {{- range $name, $value := .env }}
    - {name: {{ $name }}, value: {{ quote $value }}}
    {{- end }}
    - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
    - {name: WHALE_MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
    {{- if .token }}
    - {name: WHALE_CLUSTER, value: {{ include "whale.coordinators" .root | replace (include "whale.domain" .root) (include "whale.ownDomain" .root) | quote }}}
    - {name: WHALE_TLS_CA, value: /etc/whale/ca.crt}
    - {name: WHALE_TLS_CERT, value: /etc/whale/tls.crt}
    - {name: WHALE_TLS_KEY, value: /etc/whale/tls.key}
    - {name: WHALE_{{ eq .token "tokens" | ternary "TOKENS" "TOKEN_FILE" }}, value: /etc/whale/token}
    {{- end }}
{{- end }}

{{- /* The user's affinity. Servers and coordinators add theirs: one pod on each node, and as many
zones as possible. */}}
{{- define "whale.affinity" -}}
{{- $affinity := .root.Values.affinity | default dict | deepCopy }}
{{- if and (has .component (list "server" "coordinator")) (not .root.Values.oneNode) }}
{{- $anti := $affinity.podAntiAffinity | default dict }}
{{- range $kind, $term := include "whale.spread" . | fromYaml }}
{{- $_ := set $anti $kind (append (get $anti $kind | default list) $term) }}
{{- end }}
{{- $_ := set $affinity "podAntiAffinity" $anti }}
{{- end }}
{{- toJson $affinity }}
{{- end }}

{{- define "whale.spread" -}}
{{- $labels := include "whale.labels" (list .root .component) -}}
requiredDuringSchedulingIgnoredDuringExecution:
  {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {{ $labels }}}}
{{- with .root.Values.zoneLabel }}
preferredDuringSchedulingIgnoredDuringExecution:
  weight: 100
  podAffinityTerm: {topologyKey: {{ quote . }}, labelSelector: {matchLabels: {{ $labels }}}}
{{- end }}
{{- end }}

{{- define "whale.budget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "whale.name" .root }}-{{ .component }}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {{ include "whale.labels" (list .root .component) }}}
{{- end }}

{{- /* Annotations. Takes a list: the events and the weight. */}}
{{- define "whale.hook" -}}
{{ dict "helm.sh/hook" (first .) "helm.sh/hook-weight" (last . | toString)
        "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded"
        "helm.sh/hook-output-log-policy" "hook-failed" | toJson }}
{{- end }}
