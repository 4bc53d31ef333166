# docs/operate/deploy.md has the procedures.

# A parent chart sets `enabled: true`, for its `condition`. The objects are then named RELEASE-CHART, after the chart or its
# alias, and global.imageRegistry and global.imagePullSecrets apply. Without it, they are named RELEASE.

# Names the objects RELEASE-nameOverride, or fullnameOverride. A release can't change its names, because its volumes have them.
nameOverride: ""
fullnameOverride: ""

# Build it from deploy/Dockerfile, and push it to your registry.
image:
  repository: curator-ts
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of pods, and of voters at the first start. Pods that are added later vote only after `reconfig -add`.
replicas: 3
# Confirms that `reconfig -remove` has removed the members that a smaller `replicas` deletes.
membersRemoved: false
# A Secret whose key `digest` is `super:BASE64(SHA1(super:PASSWORD))`. Only the super user can run `reconfig`.
superUserSecret: ""
# A member's pod, such as zk-0. All servers stop, and an idle pod gets that member's volume and settings, for `zkserver recover`.
maintenance: ""

storage:
  size: 8Gi
  # Default: the cluster's default class.
  className: ""

# The server sizes its buffers from the memory limit. A CPU limit would throttle it in the middle of a heartbeat.
resources:
  requests: { cpu: 250m, memory: 512Mi }
  limits: { memory: 512Mi }

tls:
  # A Secret with tls.crt, tls.key and ca.crt. With it, clients and members must use TLS.
  secret: ""
  # Whether clients must show a certificate: need, want or none.
  clientAuth: need

metrics:
  # Serves /metrics on port 7000.
  enabled: false
  # Adds a PodMonitor for the Prometheus operator.
  podMonitor: false

# Only members reach the quorum, election and AdminServer ports. The lists hold NetworkPolicy peers; an empty one admits nobody.
networkPolicy:
  enabled: true
  clientsFrom: [{ podSelector: {} }]
  metricsFrom: [{ namespaceSelector: {} }]

# error, warn, info or debug.
logLevel: info
# More settings of zoo.cfg, such as `snapCount: 50000`.
config: {}
# More variables, as in a container's `env`.
env: []
# As in a pod's `volumes`, and in the server's `volumeMounts`.
extraVolumes: []
extraVolumeMounts: []

# - `auto` lets members share a node only if the cluster has fewer nodes than members. It means `required` for a release
#   that has that already, and under `helm template`, which can't see the release.
# - `required` gives each member its own node, or lets it wait for one.
# - `preferred` lets members share a node whenever no other has room.
antiAffinity: auto
nodeSelector: {}
tolerations: []
priorityClassName: ""
clusterDomain: cluster.local

# For all objects. The pods get these labels too, but the volumes don't.
commonLabels: {}
commonAnnotations: {}
podLabels: {}
podAnnotations: {}

# The servers don't call Kubernetes, so the account's token is not mounted.
serviceAccount:
  create: false
  # Default: the objects' name if `create` is set, and otherwise the namespace's default account.
  name: ""
  annotations: {}

# Where the platform chooses the ids, set runAsUser and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  fsGroup: 1000
  seccompProfile: { type: RuntimeDefault }
