{{- if .Values.sync.enabled }}
{{- $name := printf "%s-sync" (include "chora-manifest.name" $) }}
{{- $sync := .Values.sync }}
{{- $hasToken := or $sync.tokenSecret $sync.tokenAudience -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  {{- include "chora-manifest.labels" (list $ "sync") | nindent 2 }}
spec:
  # One pod holds the source. Other pods, such as the new pod of a rolling update, wait as standbys.
  replicas: {{ int $sync.replicas }}
  # An old pod stops only when its replacement is ready.
  strategy: { type: RollingUpdate, rollingUpdate: { maxUnavailable: 0 } }
  selector:
    matchLabels: {{ include "chora-manifest.selector" $name }}
  template:
    metadata:
      labels: {{- include "chora-manifest.podLabels" (list $ "sync") | nindent 8 }}
      {{- with $sync.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: true
      {{- include "chora-manifest.podFields" (list . $sync) | nindent 6 }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{ include "chora-manifest.selector" $name }}
      containers:
        - name: sync
          {{- include "chora-manifest.image" . | nindent 10 }}
          args:
            - sync
            - kubernetes
            - --source={{ $sync.source }}
            - --probe-port=8510
            {{- range $sync.namespaces }}
            - --namespace={{ . }}
            {{- end }}
            {{- range $sync.importNamespaces }}
            - --import-namespace={{ . }}
            {{- end }}
            {{- range $sync.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: MANIFEST_URL
              value: {{ $sync.url | default (include "chora-manifest.url" .) | quote }}
            {{- if $hasToken }}
            - name: MANIFEST_AUTH_TOKEN_FILE
              value: /run/manifest/token
            {{- end }}
            {{- if $sync.caSecret }}
            - name: MANIFEST_CA_FILE
              value: /run/manifest/ca.pem
            {{- end }}
            - name: NODE_OPTIONS
              value: {{ include "chora-manifest.heapOption" (list . "sync") }}
          ports:
            - { name: probes, containerPort: 8510 }
          # The sync is ready once it has read Kubernetes and the registry has accepted it, also as a standby.
          readinessProbe:
            httpGet: { path: /readyz, port: probes }
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet: { path: /livez, port: probes }
            timeoutSeconds: 5
            failureThreshold: 12
          resources: {{- include "chora-manifest.resources" $sync.resources | nindent 12 }}
          securityContext: {{- include "chora-manifest.containerSecurity" . | nindent 12 }}
          volumeMounts:
            {{- include "chora-manifest.commonMounts" $sync | nindent 12 }}
            {{- if or $hasToken $sync.caSecret }}
            - { name: credentials, mountPath: /run/manifest, readOnly: true }
            {{- end }}
      volumes:
        {{- include "chora-manifest.commonVolumes" $sync | nindent 8 }}
        {{- if or $hasToken $sync.caSecret }}
        # The volume has only the named keys, so the sync never sees a cluster secret that is in the same Secret.
        - name: credentials
          projected:
            # 288 is the mode 0440.
            defaultMode: 288
            sources:
              {{- with $sync.tokenSecret }}
              - secret: { name: {{ quote . }}, items: [{ key: token, path: token }] }
              {{- end }}
              {{- with $sync.tokenAudience }}
              - serviceAccountToken: { audience: {{ quote . }}, path: token }
              {{- end }}
              {{- with $sync.caSecret }}
              - secret: { name: {{ quote . }}, items: [{ key: ca.pem, path: ca.pem }] }
              {{- end }}
        {{- end }}
{{- end }}
