# The chart adjusts the manifests of deploy/kubernetes. With these defaults, it only adds Helm's labels. See README.md.

# Either value replaces `quorate` in the name of every object. fullnameOverride takes precedence. Do not change the name after the install.
nameOverride: ""
fullnameOverride: ""

# For every object and pod, except the members' volume claims.
commonLabels: {}
commonAnnotations: {}

replicas: 3

image:
  registry: ""  # Applies if the repository names no registry. global.imageRegistry takes precedence.
  repository: quorate  # The repository that you pushed the image to.
  tag: ""  # The default is the chart's appVersion.
  digest: ""  # sha256:..., which replaces the tag.
  pullPolicy: ""
  pullSecrets: []  # The names of Secrets.
imagePullSecrets: []  # Added to image.pullSecrets, as is global.imagePullSecrets.

# Flags of `quorate serve` without their dashes, such as `memory: 1GiB`. A change causes a rolling restart.
settings: {}

# Each takes a cluster id in quotes, or with --set-string. See "Volume snapshots" in docs/guide/kubernetes.md.
recoverCluster: ""  # The volumes are snapshots of this cluster. Make a new cluster from them, once.
adoptCluster: ""  # This cluster was moved here from another namespace or name, and its old pods are gone.

# Each member's volume. Kubernetes does not allow changing these after the install.
storage:
  size: 10Gi
  className: ""

# Set no CPU limit, because a throttled leader appears to have failed.
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 1536Mi}

# Pod values for the members and both jobs.
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
# In these three, each field replaces the manifests' field, and null removes it.
affinity: {}  # The jobs inherit only nodeAffinity.
podSecurityContext: {}
securityContext: {}  # The container's.

# Pod values for the members and the restore job.
extraEnv: []  # Takes precedence over the chart's variables and settings.
extraEnvFrom: []  # The chart's variables and settings take precedence.
extraVolumes: []
extraVolumeMounts: []

# Pod values for the members only.
topologySpreadConstraints: []  # The default spreads the members over zones.
extraArgs: []
initContainers: []
extraContainers: []

# The account of the members and the restore job.
serviceAccount:
  create: true
  name: ""
  annotations: {}

# The Service for clients. Enable TLS or authentication before you expose it.
service:
  type: ""  # ClusterIP (the default), NodePort or LoadBalancer.
  annotations: {}
  labels: {}
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  externalTrafficPolicy: ""

# Restricts connections to the members. Only members may reach the peer port.
networkPolicy:
  enabled: false
  clients: []  # `from` entries for the client ports, in addition to the backup job. The default is every pod of the namespace.
  metrics: []  # `from` entries for the metrics. The default is every pod of every namespace.
  extraIngress: []  # Complete rules, for example for the ports of spaces.

# The ports of the Service `quorate`. 0 switches a protocol off, except for etcd's.
ports:
  etcd: 2379
  zookeeper: 0  # Usually 2181.
  consul: 0  # Usually 8500.
  dns: 0  # Usually 8600. DNS has no TLS.

# Declares the cluster open: anyone who reaches it can change it, and back it up. A new cluster needs either this or tls.enabled.
insecure: false

# Mutual TLS for clients and between members.
tls:
  enabled: false
  certManager: true  # If false, create the Secrets quorate-member and quorate-root yourself.
  extraDnsNames: []  # For the members' certificate, such as the name of a load balancer.

monitoring:
  podMonitor: false  # These two need the Prometheus Operator.
  rules: false
  dashboard: false  # A ConfigMap for Grafana's sidecar.
  labels: {}  # The labels by which your Prometheus selects its PodMonitors and rules.

backup:
  enabled: true  # If false, the chart creates neither the jobs nor their volume. An existing volume is kept.
  suspend: false  # If true, backups run only when you start them.
  schedule: "17 * * * *"
  keep: 24
  storage:
    size: 60Gi
    className: ""  # With several zones, choose one that every zone can mount.
    existingClaim: ""  # Use this claim instead of creating one.
  program: []  # A command that encrypts or uploads each backup.
  pod: {}  # Any pod value above, image, resources or serviceAccountName. Each replaces the inherited value as a whole.

restore:
  pod: {}  # Like backup.pod.
