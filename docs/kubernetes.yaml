# A cluster of three members. See docs/kubernetes.md.
# "npm run tool -- docs:kubernetes" generates this file from the Helm chart. To change it for your cluster, edit a copy.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "manifest"
  labels:
    app.kubernetes.io/name: "manifest"
    app.kubernetes.io/instance: "manifest"
    app.kubernetes.io/component: members
spec:
  maxUnavailable: 1
  # Otherwise no pod could be evicted after a mistake in the options has stopped all members.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app.kubernetes.io/name: "manifest" }
---
# This account needs no role. By default, every service account may read the public keys of the API server.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "manifest"
  labels:
    app.kubernetes.io/name: "manifest"
    app.kubernetes.io/instance: "manifest"
    app.kubernetes.io/component: members
---
apiVersion: v1
kind: Service
metadata:
  name: manifest-members
  labels:
    app.kubernetes.io/name: "manifest"
    app.kubernetes.io/instance: "manifest"
    app.kubernetes.io/component: members
spec:
  # Each pod gets a DNS name that follows its address.
  clusterIP: None
  # Members become ready only after they have found each other.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: "manifest" }
  ports:
    - { name: rest, port: 8500 }
    - { name: grpc, port: 8502 }
    - { name: peer, port: 8503 }
---
# Clients use this Service. It leads only to members that are ready.
apiVersion: v1
kind: Service
metadata:
  name: "manifest"
  labels:
    app.kubernetes.io/name: "manifest"
    app.kubernetes.io/instance: "manifest"
    app.kubernetes.io/component: clients
spec:
  selector: { app.kubernetes.io/name: "manifest" }
  ports:
    - { name: rest, port: 8500 }
    - { name: grpc, port: 8502 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "manifest"
  labels:
    app.kubernetes.io/name: "manifest"
    app.kubernetes.io/instance: "manifest"
    app.kubernetes.io/component: members
spec:
  serviceName: manifest-members
  # Changing this number does not change the membership. See "Grow or shrink" in docs/kubernetes.md.
  replicas: 3
  # The first pod is not ready before the others run.
  podManagementPolicy: Parallel
  # A rolling update ignores the disruption budget, and stops a pod also while another one is down.
  # After a change of the template, evict the pods one by one. Kubernetes refuses an eviction that the budget forbids.
  updateStrategy: { type: OnDelete }
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  minReadySeconds: 10
  selector:
    matchLabels: { app.kubernetes.io/name: "manifest" }
  template:
    metadata:
      labels:
        app.kubernetes.io/component: members
        app.kubernetes.io/instance: manifest
        app.kubernetes.io/name: manifest
    spec:
      # This time must be longer than the preStop hook and MANIFEST_SHUTDOWN_GRACE_MS together.
      terminationGracePeriodSeconds: 20
      # Otherwise the member has process id 1, and cannot kill itself when its disk hangs.
      shareProcessNamespace: true
      serviceAccountName: "manifest"
      # Members use this token only to request the keys for workload identity. See docs/workloads.md.
      automountServiceAccountToken: true
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: "manifest" }
      containers:
        - name: manifest
          image: "registry.example.com/chora-manifest:0.9.0"
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: DOMAIN
              value: manifest-members.$(NAMESPACE).svc.cluster.local
            # The member listens on all IPv6 and IPv4 addresses, or only on IPv4 if the node has no IPv6.
            - name: MANIFEST_HOST
              value: "::"
            # The certificate must have the names of the Service for clients.
            - name: MANIFEST_ALLOWED_HOSTS
              value: manifest,manifest.$(NAMESPACE),manifest.$(NAMESPACE).svc,manifest.$(NAMESPACE).svc.cluster.local
            - name: MANIFEST_NODE_ID
              value: $(POD)
            - name: MANIFEST_PEERS
              value: manifest-0=manifest-0.$(DOMAIN):8503,manifest-1=manifest-1.$(DOMAIN):8503,manifest-2=manifest-2.$(DOMAIN):8503
            - name: MANIFEST_REST_ADDRESS
              value: http://$(POD).$(DOMAIN):8500
            - name: MANIFEST_GRPC_ADDRESS
              value: $(POD).$(DOMAIN):8502
            # The name of a pod is fixed, even if its volume is lost.
            - name: MANIFEST_REJOIN
              value: "true"
            - name: MANIFEST_DATA_DIR
              value: /var/lib/manifest/data
            - name: MANIFEST_BACKUP_DIR
              value: /var/backups/manifest
            - name: MANIFEST_CLUSTER_SECRET_FILE
              value: /run/manifest/cluster-secret
            - name: MANIFEST_AUTH_TOKEN_FILE
              value: /run/manifest/token
            # With fewer arenas, the member's threads share their free memory.
            - name: MALLOC_ARENA_MAX
              value: "2"
            # The heap gets three quarters of the memory limit.
            - name: NODE_OPTIONS
              value: --max-old-space-size=1536
          ports:
            - { name: rest, containerPort: 8500 }
            - { name: grpc, containerPort: 8502 }
            - { name: peer, containerPort: 8503 }
          # A stopping member serves until the Service has dropped it. The action "sleep" would need Kubernetes 1.30.
          lifecycle:
            preStop:
              exec: { command: [sleep, "5"] }
          # A member reads its snapshot before it opens its ports.
          startupProbe:
            httpGet: { path: /livez, port: rest }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 150
          # This probe must not use /readyz, because a restart does not help a member that has no majority.
          livenessProbe:
            httpGet: { path: /livez, port: rest }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: rest }
            periodSeconds: 2
            timeoutSeconds: 2
          # Set no CPU limit, because a throttled leader loses its leadership.
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: "1"
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/manifest }
            - { name: backups, mountPath: /var/backups }
            - { name: secrets, mountPath: /run/manifest, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: secrets
          # 288 is the mode 0440.
          secret: { secretName: "manifest", defaultMode: 288 }
        # The root file system is read-only, but commands such as "snapshot inspect" need temporary files.
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 4Gi } }
    - metadata: { name: backups }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 8Gi } }
