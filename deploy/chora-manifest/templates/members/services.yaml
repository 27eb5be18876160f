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
apiVersion: v1
kind: Service
metadata:
  name: {{ quote .Release.Name }}
  namespace: {{ quote .Release.Namespace }}
spec:
  selector: {{ include "manifest.labels" .Release.Name }}
  ports:
    - { name: rest, port: 8500 }
    - { name: grpc, port: 8502 }
{{- end }}
