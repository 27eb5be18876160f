{{- if .Values.members.enabled -}}
# This account needs no role. By default, every service account may read the public keys of the API server.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ quote (include "chora-manifest.name" $) }}
  namespace: {{ quote .Release.Namespace }}
  {{- include "chora-manifest.labels" (list $ "members") | nindent 2 }}
{{- with .Values.members.jwtIssuers }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ quote (include "chora-manifest.name" $) }}
  namespace: {{ quote $.Release.Namespace }}
  {{- include "chora-manifest.labels" (list $ "members") | nindent 2 }}
data:
  jwt-issuers: | {{- toPrettyJson . | nindent 4 }}
{{- end }}
{{- end }}
