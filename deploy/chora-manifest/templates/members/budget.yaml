{{- if .Values.members.enabled -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ quote .Release.Name }}
  namespace: {{ quote .Release.Namespace }}
spec:
  maxUnavailable: 1
  # Otherwise no pod could be evicted after a mistake in the options has stopped all members.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{ include "manifest.labels" .Release.Name }}
{{- end }}
