{{- /* This template takes the root and the name of a script in hooks/, and prints a container up to its variables. */}}
{{- define "chora-manifest.hookContainer" -}}
{{- $root := index . 0 }}
{{- $script := index . 1 -}}
- name: {{ $script }}
  {{- include "chora-manifest.image" $root | nindent 2 }}
  command: [node, --input-type=module, --eval]
  args:
    - | {{- $root.Files.Get (printf "hooks/%s.mjs" $script) | trim | nindent 6 }}
  terminationMessagePolicy: FallbackToLogsOnError
  securityContext: {{- include "chora-manifest.containerSecurity" $root | nindent 4 }}
  resources:
    requests: { cpu: 50m, memory: 128Mi }
    {{- /* A ResourceQuota may demand the further limits that the members have. */}}
    limits: {{ merge (dict "memory" "256Mi") $root.Values.members.resources.limits | toJson }}
{{- end }}

{{- /* This template takes the root and the key of a pod's list of containers. It prints the check and its volumes. */}}
{{- define "chora-manifest.check" -}}
{{- $root := index . 0 }}
{{- $name := include "chora-manifest.name" $root }}
{{- $members := $root.Values.members }}
{{- /* No name below "invalid" resolves, so the member of the check cannot reach the real members. */}}
{{- $replaced := dict "POD" (printf "%s-0" $name) "DOMAIN" "invalid" }}
{{- /* The ConfigMap still has the rules of the previous release. Kubernetes turns "$$" into "$". */}}
{{- $_ := set $replaced "MANIFEST_JWT_ISSUERS" (toJson $members.jwtIssuers | replace "$" "$$") }}
{{- /* Of the further volumes, the options need only a configuration file. Others may not exist before the upgrade. */}}
{{- $files := hasKey ($members.env | default dict) "MANIFEST_CONFIG" | ternary $members dict -}}
{{ index . 1 }}:
  {{- include "chora-manifest.hookContainer" (list $root "check") | nindent 2 }}
    env:
      {{- range include "chora-manifest.memberEnv" $root | fromYamlArray }}
      - {{ hasKey $replaced .name | ternary (dict "name" .name "value" (get $replaced .name)) . | toJson }}
      {{- end }}
    volumeMounts:
      - { name: secrets, mountPath: /run/manifest, readOnly: true }
      {{- include "chora-manifest.commonMounts" $files | nindent 6 }}
volumes:
  - name: secrets
    # The Secret may arrive with this release, and so after the check.
    secret: { secretName: {{ $members.existingSecret | default $name | quote }}, defaultMode: 288, optional: true }
  {{- include "chora-manifest.commonVolumes" $files | nindent 2 }}
{{- end }}

{{- /* This template takes the root, the name of a script, its hooks for Helm and for Argo CD, and its time limit in seconds. */}}
{{- /* It prints a Job up to its containers. */}}
{{- define "chora-manifest.hookHead" -}}
{{- $root := index . 0 }}
{{- $script := index . 1 }}
{{- $members := $root.Values.members -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "chora-manifest.name" $root }}-{{ $script }}
  namespace: {{ quote $root.Release.Namespace }}
  {{- include "chora-manifest.labels" (list $root $script) | nindent 2 }}
  annotations:
    helm.sh/hook: {{ index . 2 }}
    # A failed Job stays for its log. The next run deletes it, and so also ends a Job for which Helm no longer waits.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
    argocd.argoproj.io/hook: {{ index . 3 }}
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
spec:
  activeDeadlineSeconds: {{ index . 4 }}
  ttlSecondsAfterFinished: 86400
  backoffLimit: 0
  # The drain of a node restarts the script, and does not fail the release.
  podFailurePolicy:
    rules: [{ action: Ignore, onPodConditions: [{ type: DisruptionTarget, status: "True" }] }]
  template:
    metadata:
      {{- $labels := include "chora-manifest.componentLabels" (list $root $script) | fromYaml }}
      # The sidecar of a service mesh would keep the Job running for ever.
      labels: {{- merge $labels (dict "sidecar.istio.io/inject" "false") ($members.podLabels | default dict) | toYaml | nindent 8 }}
      annotations:
        linkerd.io/inject: disabled
        # A finished Job does not run again. After a change, "kubectl apply" therefore fails until you delete this Job.
        checksum/values: {{ pick $root.Values "members" "clusterDomain" | toJson | sha256sum | quote }}
    spec:
      restartPolicy: Never
      {{- include "chora-manifest.podFields" (list $root $members) | nindent 6 }}
{{- end }}

{{- if and .Values.members.enabled .Values.members.managedRollout }}
{{- $name := include "chora-manifest.name" $ }}
{{- $members := .Values.members }}
{{- /* Argo CD runs PreSync before it applies anything, so a check that needs other objects becomes a part of the rollout. */}}
{{- $needsObjects := or .Values.image.pullSecrets $members.priorityClassName (hasKey ($members.env | default dict) "MANIFEST_CONFIG") }}
{{- $pods := list }}
{{- range until (int $members.replicas) }}
{{- $pods = append $pods (printf "%s-%d" $name .) }}
{{- end -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-rollout
  namespace: {{ quote .Release.Namespace }}
  {{- include "chora-manifest.labels" (list $ "rollout") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-rollout
  namespace: {{ quote .Release.Namespace }}
  {{- include "chora-manifest.labels" (list $ "rollout") | nindent 2 }}
rules:
  - { apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote $name }}], verbs: [get] }
  - { apiGroups: [""], resources: [pods, events], verbs: [list] }
  - { apiGroups: [""], resources: [pods/eviction], resourceNames: {{ toJson $pods }}, verbs: [create] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-rollout
  namespace: {{ quote .Release.Namespace }}
  {{- include "chora-manifest.labels" (list $ "rollout") | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-rollout }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}-rollout, namespace: {{ quote .Release.Namespace }} }
---
{{- /* The script limits each step to 10 minutes, so the limit of the Job only ends a pod that cannot start. */}}
{{- /* Argo CD would run a PostSync hook only when all pods are ready, and so could never replace a broken one. */}}
{{ include "chora-manifest.hookHead" (list $ "rollout" "post-install,post-upgrade,post-rollback" "Sync" (mul 600 (add $members.replicas 2))) }}
      serviceAccountName: {{ $name }}-rollout
      {{- if $needsObjects }}
      {{- include "chora-manifest.check" (list $ "initContainers") | nindent 6 }}
      {{- end }}
      containers:
        {{- include "chora-manifest.hookContainer" (list $ "rollout") | nindent 8 }}
          env:
            - { name: STATEFUL_SET, value: {{ quote $name }} }
            - { name: NAMESPACE, value: {{ quote .Release.Namespace }} }
---
{{ include "chora-manifest.hookHead" (list $ "check" "pre-upgrade" (empty $needsObjects | ternary "PreSync" "Skip") 600) }}
      automountServiceAccountToken: false
      {{- include "chora-manifest.check" (list $ "containers") | nindent 6 }}
{{- end }}
