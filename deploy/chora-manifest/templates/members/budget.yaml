{{- if .Values.members.enabled -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ quote (include "chora-manifest.name" $) }}
  namespace: {{ quote .Release.Namespace }}
  {{- include "chora-manifest.labels" (list $ "members") | nindent 2 }}
spec:
  maxUnavailable: 1
  # Otherwise no pod could be evicted after a mistake in the options has stopped all members.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{ include "chora-manifest.selector" (include "chora-manifest.name" $) }}
{{- end }}
