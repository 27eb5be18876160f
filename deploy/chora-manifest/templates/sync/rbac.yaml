{{- if .Values.sync.enabled }}
{{- $account := printf "%s-sync" (include "chora-manifest.name" $) }}
{{- /* Roles can be outside the release's namespace, so their names include it. Two releases then never share a role. */}}
{{- $role := printf "%s:%s" .Release.Namespace $account }}
{{- $imports := .Values.sync.importNamespaces | default list }}
{{- /* The empty name stands for the whole cluster. */}}
{{- $scopes := concat (.Values.sync.namespaces | default (list "")) $imports | uniq -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $account }}
  namespace: {{ quote .Release.Namespace }}
  {{- include "chora-manifest.labels" (list $ "sync") | nindent 2 }}
{{- range $namespace := $scopes }}
{{- $kind := empty $namespace | ternary "ClusterRole" "Role" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  name: {{ $role | quote }}
  {{- include "chora-manifest.labels" (list $ "sync") | nindent 2 }}
  {{- with $namespace }}
  namespace: {{ quote . }}
  {{- end }}
rules:
  - apiGroups: [""]
    resources: [services]
    verbs: [list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    {{- if has $namespace $imports }}
    verbs: [list, watch, create, patch, delete]
    {{- else }}
    verbs: [list, watch]
    {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  name: {{ $role | quote }}
  {{- include "chora-manifest.labels" (list $ "sync") | nindent 2 }}
  {{- with $namespace }}
  namespace: {{ quote . }}
  {{- end }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ $role | quote }} }
subjects:
  - { kind: ServiceAccount, name: {{ $account }}, namespace: {{ quote $.Release.Namespace }} }
{{- end }}
{{- end }}
