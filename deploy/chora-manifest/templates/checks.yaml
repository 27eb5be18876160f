{{- /* This file creates no object. It refuses the values whose mistakes values.schema.json cannot find or explain. */}}
{{- $members := .Values.members }}
{{- $sync := .Values.sync }}

{{- /* Kubernetes appends 11 characters to the name of a StatefulSet, in a label of at most 63 characters. */}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,51}$" (include "chora-manifest.name" $)) }}
{{- fail (printf "The name %q cannot name a Service and a StatefulSet. Begin with a letter, and use at most 52 lowercase letters, digits and hyphens in the name of the release or in fullnameOverride." (include "chora-manifest.name" $)) }}
{{- end }}

{{- if eq (toString .Values.enabled) "false" }}
{{- fail "enabled is false, but only a parent chart can leave this chart out. Add a condition to the dependency in the parent's Chart.yaml." }}
{{- end }}

{{- if not (or $members.enabled $sync.enabled) }}
{{- fail "members.enabled and sync.enabled are both false, so the chart would install nothing. Set one of them to true." }}
{{- end }}

{{- if and $members.join (eq (int $members.replicas) 1) }}
{{- fail "members.join is true, but a single member has no cluster to join. Raise members.replicas, or set members.join to false." }}
{{- end }}

{{- $setBy := dict
  "MANIFEST_SECURE" "members.secure"
  "MANIFEST_JOIN" "members.join"
  "MANIFEST_PEERS" "members.replicas"
  "MANIFEST_ALLOWED_HOSTS" "members.allowedHosts"
  "MANIFEST_JWT_ISSUERS" "members.jwtIssuers"
  "MANIFEST_AUTH_TOKEN" "members.sharedToken"
  "MANIFEST_AUTH_TOKEN_FILE" "members.sharedToken"
  "MANIFEST_CLUSTER_SECRET" "members.existingSecret"
  "MANIFEST_CLUSTER_SECRET_FILE" "members.existingSecret"
  "NODE_OPTIONS" "members.resources.limits.memory" }}
{{- $fixed := list "POD" "NAMESPACE" "DOMAIN" "MANIFEST_NODE_ID" "MANIFEST_REJOIN" "MANIFEST_DATA_DIR" "MANIFEST_BACKUP_DIR"
  "MANIFEST_REST_ADDRESS" "MANIFEST_GRPC_ADDRESS" "MANIFEST_REST_PORT" "MANIFEST_GRPC_PORT" "MANIFEST_PEER_PORT" }}
{{- range $name, $_ := $members.env }}
{{- if hasKey $setBy $name }}
{{- fail (printf "members.env has %s, which the chart controls. Remove it, and use %s instead." $name (get $setBy $name)) }}
{{- else if has $name $fixed }}
{{- fail (printf "members.env has %s, but the Services and volumes of the chart depend on its value. Remove it." $name) }}
{{- end }}
{{- end }}

{{- $env := $members.env | default dict }}
{{- with get $env "MANIFEST_DNS_PORT" }}
{{- if or (lt (int .) 1) (gt (int .) 65535) (has (int .) (list 8500 8502 8503)) }}
{{- fail (printf "members.env has MANIFEST_DNS_PORT %v, which is not a free port of the pod. Use a port such as 8600." .) }}
{{- end }}
{{- $anonymous := get $env "MANIFEST_ANONYMOUS" | default ($members.secure | ternary "none" "read") }}
{{- if and (eq $anonymous "none") (not (get $env "MANIFEST_DNS_ALLOW")) }}
{{- fail "members.env has MANIFEST_DNS_PORT, but DNS has no tokens, and reads of this registry need one. Add MANIFEST_DNS_ALLOW with the networks that may read, such as 10.0.0.0/8." }}
{{- end }}
{{- end }}

{{- $options := .Files.Get "member-options.yaml" | fromYaml }}
{{- range $name, $value := $members.enabled | ternary $env dict }}
{{- $text := kindIs "string" $value | ternary $value (toJson $value) | trim }}
{{- if hasKey $options.variables $name }}
{{- $rule := get $options.variables $name }}
{{- /* A member ignores an empty variable, and Kubernetes replaces $(NAME) only in the pod. */}}
{{- if and $rule $text (not (contains "$(" $text)) }}
{{- $isValid := regexMatch $rule.pattern $text }}
{{- if and $rule.range (regexMatch "^[0-9.]+$" $text) }}
{{- $isValid = and $isValid (ge (float64 $text) (first $rule.range | float64)) (le (float64 $text) (last $rule.range | float64)) }}
{{- end }}
{{- if not $isValid }}
{{- fail (printf "members.env has %s=%q, but the value %s." $name $text $rule.message) }}
{{- end }}
{{- end }}
{{- else if and (hasPrefix "MANIFEST_" $name) (not (regexMatch $options.ignored $name)) }}
{{- fail (printf "members.env has %s, which is not an option of Manifest %s. See docs/configuration.md." $name $.Chart.AppVersion) }}
{{- end }}
{{- end }}

{{- range $name, $service := pick $members "service" "dnsService" }}
{{- if and $service.loadBalancerSourceRanges (ne $service.type "LoadBalancer") }}
{{- fail (printf "members.%s has loadBalancerSourceRanges, which only a load balancer enforces. Set its type to LoadBalancer, or remove the list." $name) }}
{{- end }}
{{- end }}

{{- $ownVolumes := dict "members" (list "data" "backups" "secrets" "tmp") "sync" (list "credentials" "tmp") }}
{{- range $name, $part := pick .Values "members" "sync" }}
{{- if hasKey ($part.podLabels | default dict) "app.kubernetes.io/name" }}
{{- fail (printf "%s.podLabels has app.kubernetes.io/name, by which the chart selects its pods. Remove it." $name) }}
{{- end }}
{{- range $part.extraVolumes }}
{{- if has .name (get $ownVolumes $name) }}
{{- fail (printf "%s.extraVolumes has the name %q, which a volume of the chart has too. Choose another name." $name .name) }}
{{- end }}
{{- end }}
{{- end }}

{{- if $sync.enabled }}
{{- if not (regexMatch "^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$" $sync.source) }}
{{- fail (printf "sync.source is %q. Give this Kubernetes cluster a name that no other sync uses, such as prod-a, with at most 32 lowercase letters, digits and hyphens." $sync.source) }}
{{- end }}
{{- if not (or $members.enabled $sync.url) }}
{{- fail "sync.url is empty, and this release has no members. Set sync.url to the registry's address, such as https://10.0.0.1:8500." }}
{{- end }}
{{- if and $sync.url (not (regexMatch "^https?://[^ ,]+(, *https?://[^ ,]+)*$" $sync.url)) }}
{{- fail (printf "sync.url is %q. Begin each address with http:// or https://, and put commas between the addresses." $sync.url) }}
{{- end }}
{{- if and $sync.tokenSecret $sync.tokenAudience }}
{{- fail "sync.tokenSecret and sync.tokenAudience are both set, but the sync sends only one token. Remove one of them." }}
{{- end }}
{{- if not $sync.url }}
{{- if and (or $members.secure $members.sharedToken) (not (or $sync.tokenSecret $sync.tokenAudience)) }}
{{- fail "The members require a token, but the sync has none. Set sync.tokenSecret or sync.tokenAudience; see docs/kubernetes.md#the-sync." }}
{{- end }}
{{- if and $members.secure (not $sync.caSecret) }}
{{- fail "The members use TLS, but the sync does not have their CA. Set sync.caSecret; see docs/kubernetes.md#the-sync." }}
{{- end }}
{{- if and $sync.tokenAudience (not $members.jwtIssuers) }}
{{- fail "sync.tokenAudience is set, but the members accept no service account tokens. Add a rule for the sync to members.jwtIssuers; see docs/kubernetes.md#the-sync." }}
{{- end }}
{{- end }}
{{- end }}
