{{/* The label of a pod is the name of its StatefulSet or Deployment. Selectors are immutable, so never add a label. */}}
{{- define "manifest.labels" -}}
{ app.kubernetes.io/name: {{ quote . }} }
{{- end }}

{{/* This template takes the name of a StatefulSet or Deployment and further labels, and prints the labels of its pods. */}}
{{- define "manifest.podLabels" -}}
{{- merge (include "manifest.labels" (index . 0) | fromYaml) (index . 1 | default dict) | toYaml }}
{{- end }}

{{- define "manifest.image" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
{{- with .Values.image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
{{- end }}

{{/* This template takes the root and either .Values.members or .Values.sync, and prints the fields that both pods have. */}}
{{- define "manifest.podFields" -}}
{{- $root := index . 0 }}
{{- $part := index . 1 -}}
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  {{- with $root.Values.userId }}
  runAsUser: {{ int . }}
  {{- end }}
  {{- if not (kindIs "invalid" $root.Values.groupId) }}
  runAsGroup: {{ int $root.Values.groupId }}
  fsGroup: {{ int $root.Values.groupId }}
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- with $root.Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with $part.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with $part.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $part.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "manifest.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: { drop: [ALL] }
{{- end }}

{{/* Without a default, a user who lowers only the memory limit would have a request above the limit. */}}
{{- define "manifest.resources" -}}
{{- merge (deepCopy .) (dict "requests" (dict "memory" .limits.memory)) | toYaml }}
{{- end }}

{{/* This template takes the root and "members" or "sync", and prints the option of Node.js for the size of the heap. */}}
{{- define "manifest.heapOption" -}}
{{- $part := index . 1 }}
{{- $limit := (get (index . 0).Values $part).resources.limits.memory | toString }}
{{- $mebibytesIn := dict "Mi" 1.0 "Gi" 1024.0 "M" 0.953674 "G" 953.674 }}
{{- $mebibytes := 0.0 }}
{{- if regexMatch "^[0-9]+(\\.[0-9]+)?[MG]i?$" $limit }}
{{- $mebibytes = mulf (regexFind "^[0-9.]+" $limit) (get $mebibytesIn (regexFind "[MG]i?$" $limit)) }}
{{- end }}
{{- if lt $mebibytes 256.0 }}
{{- fail (printf "%s.resources.limits.memory is %q. Give at least 256Mi, with the unit Mi, Gi, M or G. The size of the heap is computed from this limit." $part $limit) }}
{{- end -}}
--max-old-space-size={{ mulf $mebibytes 0.75 | int }}
{{- end }}

{{/* These two templates take .Values.members or .Values.sync, and print the volumes and mounts that both pods have. */}}
{{- define "manifest.commonVolumes" -}}
# The root file system is read-only, but commands such as "snapshot inspect" need temporary files.
- { name: tmp, emptyDir: {} }
{{- with .extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "manifest.commonMounts" -}}
- { name: tmp, mountPath: /tmp }
{{- with .extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "manifest.memberMounts" -}}
- { name: data, mountPath: /var/lib/manifest }
- { name: backups, mountPath: /var/backups }
- { name: secrets, mountPath: /run/manifest, readOnly: true }
{{ include "manifest.commonMounts" .Values.members }}
{{- end }}

{{/* This template takes the root, the name of a Service and its values, and prints the Service up to its ports. */}}
{{- define "manifest.serviceHead" -}}
{{- $root := index . 0 }}
{{- $values := index . 2 | default dict -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ index . 1 | quote }}
  namespace: {{ quote $root.Release.Namespace }}
  {{- with $values.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- if ne ($values.type | default "ClusterIP") "ClusterIP" }}
  type: {{ $values.type }}
  # Members must see the address of each client, for Consul's ids, health checks, quotas and dns-allow.
  externalTrafficPolicy: Local
  {{- end }}
  {{- with $values.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector: {{ include "manifest.labels" $root.Release.Name }}
{{- end }}

{{/* This is the address of the Service for clients, as pods of any namespace reach it. */}}
{{- define "manifest.url" -}}
{{ .Values.members.secure | ternary "https" "http" }}://{{ .Release.Name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:8500
{{- end }}
