# docs/kubernetes.md explains how to use these values.

# A parent chart can use this value as the condition of its dependency.
enabled: true

# All objects are named after this name. The default is the name of the release.
# Never change it after the installation, because the members would start with new, empty volumes.
fullnameOverride: ""

image:
  # Build the image, and push it to your own image registry.
  repository: registry.example.com/chora-manifest
  # The default is the chart's appVersion.
  tag: ""
  # Always, IfNotPresent or Never. If this is empty, Kubernetes chooses.
  pullPolicy: ""
  # These Secrets have the credentials of the image registry.
  pullSecrets: []

# The DNS names of Services end with this domain.
clusterDomain: cluster.local

# All pods run as this user and this group. On OpenShift, set both values to null, so that the platform chooses them.
userId: 1000
groupId: 1000

members:
  # With false, the chart runs only the sync, for a registry that runs elsewhere.
  enabled: true
  # This number decides who founds the cluster. Changing it later does not change the membership:
  # follow "Grow or shrink" in docs/kubernetes.md.
  replicas: 3
  # With true, new pods join the running cluster, and never found a new one. Set it while you grow the cluster.
  join: false
  # With true, Helm waits until the members are ready. An upgrade first checks the options, and then replaces one member
  # at a time. With false, an upgrade restarts no member. See "Upgrade, or change the template" in docs/kubernetes.md.
  managedRollout: true
  # With true, clients need TLS and a token.
  secure: true
  # You create this Secret, with the key cluster-secret. The default is fullnameOverride, or the name of the release.
  # The chart does not generate it, because a tool that only renders charts, such as Argo CD, would replace it each run.
  existingSecret: ""
  # With true, the key "token" of that Secret is a shared token that may change every service.
  sharedToken: false
  # The certificates are valid for these host names, besides the names of the pod and of the Service.
  allowedHosts: []
  # These rules for workload identity have the format of jwt-issuers in docs/workloads.md.
  jwtIssuers: []
  # With true, the pods get the token of their service account even if jwtIssuers is empty.
  mountServiceAccountToken: false
  # Further options of docs/configuration.md go here as variables, such as MANIFEST_LOG_LEVEL: debug.
  env: {}
  # This Service offers REST and gRPC to clients. See "Machines outside Kubernetes" in docs/kubernetes.md.
  service:
    # ClusterIP, NodePort or LoadBalancer.
    type: ClusterIP
    annotations: {}
    # A load balancer accepts clients only from these networks. If the list is empty, it accepts all clients.
    loadBalancerSourceRanges: []
  # This Service exists if env has MANIFEST_DNS_PORT. It takes the same values as the Service above.
  dnsService:
    type: ClusterIP
    annotations: {}
    loadBalancerSourceRanges: []
  # A stopping member keeps serving for this long. Raise it if your load balancer needs longer to drop a pod.
  stopDelaySeconds: 5
  # The defaults are enough for 100,000 instances. Set no CPU limit, because a throttled leader loses its leadership.
  resources:
    # The memory request is the memory limit, unless you set it.
    requests:
      cpu: "1"
    # The heap gets three quarters of the memory limit.
    limits:
      memory: 2Gi
  # Kubernetes does not allow changing these values after the installation.
  storage:
    # If this is empty, the volumes get the default storage class.
    className: ""
    data: 4Gi
    # The default holds 24 backups of 100 MB, and as many of the earlier cluster after a restore.
    backups: 8Gi
  # "required" never puts two members on one node, "preferred" avoids it, and "none" sets no rule.
  antiAffinity: required
  # With topology.kubernetes.io/zone, antiAffinity separates the members by zone instead of by node.
  topologyKey: kubernetes.io/hostname
  nodeSelector: {}
  tolerations: []
  podAnnotations: {}
  podLabels: {}
  priorityClassName: ""
  # These are further volumes and their mounts, in the format of a pod, for example for your own certificate.
  extraVolumes: []
  extraVolumeMounts: []
  # A restore needs an init container. By default, it gets the image, the mounts and the resources of a member.
  # A sidecar, which has a restartPolicy, gets no resources by default.
  initContainers: []

sync:
  # With true, a Deployment runs "chora-manifest sync kubernetes".
  enabled: false
  # The sync writes to this source. Each Kubernetes cluster needs its own name of up to 32 characters, such as prod-a.
  source: ""
  # The sync exports the labelled Services of these namespaces, and needs only Roles.
  # If the list is empty, the sync reads all namespaces, with a ClusterRole.
  namespaces: []
  # The sync writes EndpointSlices for the labelled Services of these namespaces.
  importNamespaces: []
  # These are the REST addresses of the registry, with commas between them. The default is the Service of this release.
  url: ""
  # The key "token" of this Secret has the token of the sync.
  tokenSecret: ""
  # Instead of tokenSecret, the sync can send the token of its service account with this audience, such as manifest.
  tokenAudience: ""
  # The key "ca.pem" of this Secret has the CA of the registry. The Secret can be the same as tokenSecret.
  caSecret: ""
  # These are further options of the command, such as --unknown-after=30m.
  extraArgs: []
  # One pod works, and the others wait as standbys, on other nodes if possible. Use 2 in production.
  replicas: 1
  resources:
    requests:
      cpu: 100m
    limits:
      memory: 512Mi
  nodeSelector: {}
  tolerations: []
  podAnnotations: {}
  podLabels: {}
  priorityClassName: ""
  extraVolumes: []
  extraVolumeMounts: []
