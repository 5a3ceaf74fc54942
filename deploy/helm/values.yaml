# The chart adjusts the manifests of deploy/kubernetes. With these defaults, it installs them unchanged. docs/guide/kubernetes.md is the manual.

replicas: 3

image:
  repository: quorate  # The repository that you pushed the image to.
  tag: ""  # The default is the chart's appVersion.
  pullSecrets: []  # The names of Secrets.

# Flags of `quorate serve` without their dashes, such as `memory: 1GiB`. A change causes a rolling restart.
settings: {}

# Each member's volume. Kubernetes does not allow changing these after the install.
storage:
  size: 10Gi
  className: ""

# Set no CPU limit, because a throttled leader appears to have failed.
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 1536Mi}
nodeSelector: {}
tolerations: []

# The ports of the Service `quorate`. 0 switches a protocol off, except for etcd's.
ports:
  etcd: 2379
  zookeeper: 0  # Usually 2181.
  consul: 0  # Usually 8500.
  dns: 0  # Usually 8600. DNS has no TLS.

# Mutual TLS for clients and between members.
tls:
  enabled: false
  certManager: true  # If false, create the Secrets quorate-member and quorate-root yourself.

monitoring:
  podMonitor: false  # These two need the Prometheus Operator.
  rules: false
  dashboard: false  # A ConfigMap for Grafana's sidecar.
  labels: {}  # The labels by which your Prometheus selects its PodMonitors and rules.

backup:
  enabled: true  # If false, the CronJob is suspended. You can still start it by hand.
  schedule: "17 * * * *"
  keep: 24
  storage:
    size: 60Gi
    className: ""  # With several zones, choose one that every zone can mount.
