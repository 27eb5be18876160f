{{/* This template takes the root, and prints the variables of a member. */}}
{{- define "chora-manifest.memberEnv" -}}
{{- $name := include "chora-manifest.name" $ }}
{{- $members := .Values.members }}
{{- $peers := list }}
{{- range until (int $members.replicas) }}
{{- $peers = append $peers (printf "%s-%d=%s-%d.$(DOMAIN):8503" $name . $name .) }}
{{- end }}
{{- $service := printf "%s.$(NAMESPACE)" $name }}
{{- $hosts := list $name $service (printf "%s.svc" $service) (printf "%s.svc.%s" $service .Values.clusterDomain) -}}
- name: POD
  valueFrom: { fieldRef: { fieldPath: metadata.name } }
- name: NAMESPACE
  valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
- name: DOMAIN
  value: {{ $name }}-members.$(NAMESPACE).svc.{{ .Values.clusterDomain }}
{{- if not (hasKey ($members.env | default dict) "MANIFEST_HOST") }}
# The member listens on all IPv6 and IPv4 addresses, or only on IPv4 if the node has no IPv6.
- name: MANIFEST_HOST
  value: "::"
{{- end }}
# With "true", clients need TLS and a token. The probes need neither.
- name: MANIFEST_SECURE
  value: {{ quote $members.secure }}
# The certificate must have the names of the Service for clients.
- name: MANIFEST_ALLOWED_HOSTS
  value: {{ concat $hosts ($members.allowedHosts | default list) | join "," }}
- name: MANIFEST_NODE_ID
  value: $(POD)
- name: MANIFEST_PEERS
  value: {{ join "," $peers }}
- name: MANIFEST_REST_ADDRESS
  value: http://$(POD).$(DOMAIN):8500
- name: MANIFEST_GRPC_ADDRESS
  value: $(POD).$(DOMAIN):8502
{{- /* A single member has no cluster to rejoin, and refuses this option. */}}
{{- if gt (int $members.replicas) 1 }}
# The name of a pod is fixed, even if its volume is lost.
- name: MANIFEST_REJOIN
  value: "true"
{{- end }}
{{- if $members.join }}
- name: MANIFEST_JOIN
  value: "true"
{{- end }}
- name: MANIFEST_DATA_DIR
  value: /var/lib/manifest/data
- name: MANIFEST_BACKUP_DIR
  value: /var/backups/manifest
- name: MANIFEST_CLUSTER_SECRET_FILE
  value: /run/manifest/cluster-secret
{{- if $members.sharedToken }}
- name: MANIFEST_AUTH_TOKEN_FILE
  value: /run/manifest/token
{{- end }}
{{- if $members.jwtIssuers }}
- name: MANIFEST_JWT_ISSUERS
  valueFrom: { configMapKeyRef: { name: {{ quote $name }}, key: jwt-issuers } }
{{- end }}
{{- if not (hasKey ($members.env | default dict) "MALLOC_ARENA_MAX") }}
# With fewer arenas, the member's threads share their free memory.
- name: MALLOC_ARENA_MAX
  value: "2"
{{- end }}
# The heap gets three quarters of the memory limit.
- name: NODE_OPTIONS
  value: {{ include "chora-manifest.heapOption" (list . "members") }}
{{- range $variable, $value := $members.env }}
- name: {{ quote $variable }}
  {{- /* Without toJson, Helm would print 2000000 as 2e+06. */}}
  value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
{{- end }}
{{- end }}
