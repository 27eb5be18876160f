{{- if .Values.members.enabled -}}
# This account needs no role. By default, every service account may read the public keys of the API server.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ quote .Release.Name }}
  namespace: {{ quote .Release.Namespace }}
{{- with .Values.members.jwtIssuers }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ quote $.Release.Name }}
  namespace: {{ quote $.Release.Namespace }}
data:
  jwt-issuers: | {{- toPrettyJson . | nindent 4 }}
{{- end }}
{{- end }}
