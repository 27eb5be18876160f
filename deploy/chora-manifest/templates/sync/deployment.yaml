{{- if .Values.sync.enabled }}
{{- $name := printf "%s-sync" .Release.Name }}
{{- $sync := .Values.sync }}
{{- $hasToken := or $sync.tokenSecret $sync.tokenAudience -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
spec:
  # One pod holds the source. Other pods, such as the new pod of a rolling update, wait as standbys.
  replicas: {{ int $sync.replicas }}
  # An old pod stops only when its replacement is ready.
  strategy: { type: RollingUpdate, rollingUpdate: { maxUnavailable: 0 } }
  selector:
    matchLabels: {{ include "manifest.labels" $name }}
  template:
    metadata:
      labels: {{- include "manifest.podLabels" (list $name $sync.podLabels) | nindent 8 }}
      {{- with $sync.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: true
      {{- include "manifest.podFields" (list . $sync) | nindent 6 }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{ include "manifest.labels" $name }}
      containers:
        - name: sync
          {{- include "manifest.image" . | nindent 10 }}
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
              value: {{ $sync.url | default (include "manifest.url" .) | quote }}
            {{- if $hasToken }}
            - name: MANIFEST_AUTH_TOKEN_FILE
              value: /run/manifest/token
            {{- end }}
            {{- if $sync.caSecret }}
            - name: MANIFEST_CA_FILE
              value: /run/manifest/ca.pem
            {{- end }}
            - name: NODE_OPTIONS
              value: {{ include "manifest.heapOption" (list . "sync") }}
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
          resources: {{- include "manifest.resources" $sync.resources | nindent 12 }}
          securityContext: {{- include "manifest.containerSecurity" . | nindent 12 }}
          volumeMounts:
            {{- include "manifest.commonMounts" $sync | nindent 12 }}
            {{- if or $hasToken $sync.caSecret }}
            - { name: credentials, mountPath: /run/manifest, readOnly: true }
            {{- end }}
      volumes:
        {{- include "manifest.commonVolumes" $sync | nindent 8 }}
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
