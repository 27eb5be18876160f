{{- if .Values.members.enabled -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "chora-manifest.name" $ }}-members
  namespace: {{ quote .Release.Namespace }}
  {{- include "chora-manifest.labels" (list $ "members") | nindent 2 }}
spec:
  # Each pod gets a DNS name that follows its address.
  clusterIP: None
  # Members become ready only after they have found each other.
  publishNotReadyAddresses: true
  selector: {{ include "chora-manifest.selector" (include "chora-manifest.name" $) }}
  ports:
    - { name: rest, port: 8500 }
    - { name: grpc, port: 8502 }
    - { name: peer, port: 8503 }
---
# Clients use this Service. It leads only to members that are ready.
{{ include "chora-manifest.serviceHead" (list . (include "chora-manifest.name" $) .Values.members.service "clients") }}
  ports:
    - { name: rest, port: 8500 }
    - { name: grpc, port: 8502 }
{{- with get (.Values.members.env | default dict) "MANIFEST_DNS_PORT" }}
{{- $ports := list (dict "name" "dns-udp" "port" (int .) "protocol" "UDP") (dict "name" "dns-tcp" "port" (int .) "protocol" "TCP") }}
---
# DNS has its own Service, because it has no tokens and so usually needs narrower access than the other ports.
{{ include "chora-manifest.serviceHead" (list $ (printf "%s-dns" (include "chora-manifest.name" $)) $.Values.members.dnsService "dns") }}
  # Without a majority, no member is ready, but each member still answers from its own state.
  publishNotReadyAddresses: true
  ports: {{ toJson $ports }}
{{- range until (int $.Values.members.replicas) }}
---
# With one address for each member, a resolver can skip a member that is starting or stopping.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "chora-manifest.name" $ }}-dns-{{ . }}
  namespace: {{ quote $.Release.Namespace }}
  {{- include "chora-manifest.labels" (list $ "member-dns") | nindent 2 }}
spec:
  publishNotReadyAddresses: true
  selector: { statefulset.kubernetes.io/pod-name: {{ include "chora-manifest.name" $ }}-{{ . }} }
  ports: {{ toJson $ports }}
{{- end }}
{{- end }}
{{- end }}
