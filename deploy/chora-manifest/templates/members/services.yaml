{{- if .Values.members.enabled -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-members
  namespace: {{ quote .Release.Namespace }}
spec:
  # Each pod gets a DNS name that follows its address.
  clusterIP: None
  # Members become ready only after they have found each other.
  publishNotReadyAddresses: true
  selector: {{ include "manifest.labels" .Release.Name }}
  ports:
    - { name: rest, port: 8500 }
    - { name: grpc, port: 8502 }
    - { name: peer, port: 8503 }
---
# Clients use this Service. It leads only to members that are ready.
{{ include "manifest.serviceHead" (list . .Release.Name .Values.members.service) }}
  ports:
    - { name: rest, port: 8500 }
    - { name: grpc, port: 8502 }
{{- with get (.Values.members.env | default dict) "MANIFEST_DNS_PORT" }}
---
# DNS has its own Service, because it has no tokens and so usually needs narrower access than the other ports.
{{ include "manifest.serviceHead" (list $ (printf "%s-dns" $.Release.Name) $.Values.members.dnsService) }}
  ports:
    - { name: dns-udp, port: {{ int . }}, protocol: UDP }
    - { name: dns-tcp, port: {{ int . }}, protocol: TCP }
{{- end }}
{{- end }}
