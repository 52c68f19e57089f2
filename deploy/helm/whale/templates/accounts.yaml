{{- /* A service account, and its role. Takes a dict: root, account, kind, annotations, and
`offline` for no role. The account exists even then: a pod template that stops naming one keeps it. */}}
{{- define "whale.account" }}
{{- $account := print (include "whale.name" .root) "-" .account }}
{{- $role := eq .kind "Role" | ternary $account (print .root.Release.Namespace ":" $account) }}
{{- $annotations := .annotations | default "{}" }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: {{ $account }}, annotations: {{ $annotations }}}
{{- if and .root.Values.rbac.create (not .offline) }}
{{- if ne .kind "Role" }}
{{- /* Or `helm uninstall` in a copy of the namespace would take it from the original. */}}
{{- $annotations = "{helm.sh/resource-policy: keep}" }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ .kind }}Binding
metadata: {name: {{ quote $role }}, annotations: {{ $annotations }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ .kind }}, name: {{ quote $role }}}
subjects: [{kind: ServiceAccount, name: {{ $account }}{{ if ne .kind "Role" }}, namespace: {{ quote .root.Release.Namespace }}{{ end }}}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ .kind }}
metadata: {name: {{ quote $role }}, annotations: {{ $annotations }}}
rules:
{{- include (print "whale.rules." .account) .root }}
{{- end }}
{{- end }}

{{- define "whale.rules.coordinator" }}
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ include "whale.name" . }}-state]
    verbs: [get, create, patch, update]
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [list, create, patch, delete]}
{{- end }}

{{- define "whale.rules.server" }}
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
{{- end }}

{{- define "whale.rules.hooks" }}
{{- $name := include "whale.name" . }}
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: {{ list (include "whale.tlsSecret" .) (include "whale.tokensSecret" .) (print $name "-ca") (print $name "-client") | toJson }}
    verbs: [get, create, patch]
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}, {{ $name }}-coordinator], verbs: [get]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ $name }}-fixed, {{ $name }}-restore], verbs: [get, create, patch]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list]}
{{- end }}

{{- $hook := include "whale.hook" (list "pre-install,pre-upgrade,pre-rollback" 0) }}
{{- include "whale.account" (dict "root" . "account" "hooks" "kind" "Role" "annotations" $hook) }}
{{- include "whale.account" (dict "root" . "account" "coordinator" "kind" "Role" "offline" .Values.etcd.endpoints) }}
{{- include "whale.account" (dict "root" . "account" "server" "kind" "ClusterRole" "offline" (not .Values.zoneLabel)) }}
