# The defaults run one witness. docs/kubernetes.md explains the set-up.

image:
  # No image is published. Build deploy/container/Dockerfile, and push the image to your own registry.
  repository: bft
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # The names of Secrets with the registry's credentials.
  pullSecrets: []

# The witnesses that this release runs. Entry I gets the pod and the Service RELEASE-I, and the claim data-RELEASE-I.
# Never reorder the list, because a volume belongs to one key. An entry has these settings:
#   keySecret           The name of a Secret with witness.key, tls.key and tls.pem.
#   serviceAnnotations  Optional annotations for this witness's Service, such as its load balancer's address.
#   nodePort            An optional fixed node port for that Service.
witnesses:
  - keySecret: bft-witness

cluster:
  # The name of a ConfigMap with the key cluster.yaml. The witnesses reload the file when it changes.
  configMap: bft-cluster
  # Or the text of the file, from which the chart makes its own ConfigMap: --set-file cluster.file=cluster.yaml
  file: ""
  # The number of witnesses in the whole cluster, for the disruption budget. With 0, the chart counts those in
  # cluster.file. Without that, it assumes the smallest cluster that can contain this release's witnesses.
  size: 0

# Passes --data-lost, which affects only a witness whose volume is empty. That witness acks nothing for two days.
# While this is true, a change of the release restarts no witness.
dataLost: false

persistence:
  # Kubernetes does not let a later upgrade change these three. To get more space, enlarge the claim itself.
  size: 100Gi
  # The default is the cluster's default class. The disk must honour fdatasync.
  storageClass: ""
  accessMode: ReadWriteOnce

# Each witness gets a Service of its own, which forwards TCP. Never terminate TLS in front of a witness.
service:
  # Use LoadBalancer or NodePort if peers or clients are outside this Kubernetes cluster.
  type: ClusterIP
  port: 7400
  annotations: {}
  # Local keeps the callers' addresses, by which a witness counts its limits and bans.
  externalTrafficPolicy: Local
  loadBalancerSourceRanges: []

# Write "::" if the pods have IPv6 addresses.
listenAddress: 0.0.0.0

# With less than about 2.7Gi as the limit, a witness lowers its own limits to fit.
resources:
  requests: {cpu: "1", memory: 3Gi}
  limits: {memory: 3Gi}

probes:
  # A start takes long only if the witness must replay its whole journal. This allows an hour.
  startup: {periodSeconds: 5, timeoutSeconds: 3, failureThreshold: 720}
  # A stalled witness continues by itself when its disk does, so it gets two minutes.
  liveness: {periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 12}
  readiness: {periodSeconds: 5, timeoutSeconds: 3, failureThreshold: 2}

# An upgrade gives each restarted witness this long to catch up before it restarts the next.
minReadySeconds: 30

disruptionBudget:
  enabled: true
  # "auto" is f, the number of faults that the cluster tolerates. A number may be lower, and 0 forbids evictions.
  maxUnavailable: auto

antiAffinity:
  # "required" never puts two witnesses of this release on one node, and "preferred" only avoids it.
  mode: required
  topologyKey: kubernetes.io/hostname

log:
  format: json
  level: information

# Further options and environment variables for `bft node`, such as --scrub or BFT_PROXY.
extraArgs: []
extraEnv: []

# An existing service account for the witnesses, such as one with a role for the object store.
serviceAccountName: ""

# Moves old history to an S3-compatible store. docs/tiering.md explains the settings.
tiering:
  enabled: false
  bucket: ""
  # The chart adds the pod's name, because each witness needs a prefix of its own.
  prefix: ""
  # The default is AWS.
  endpoint: ""
  region: us-east-1
  # "auto" is true if an endpoint is set.
  pathStyle: auto
  # A size such as 10GiB. It must be at least 64MiB, and well below persistence.size.
  localBytes: ""
  # The name of a Secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and optionally AWS_SESSION_TOKEN. The witnesses
  # reload it when it changes. Without it, they use roleArn, or the role of their service account or node.
  credentialsSecret: ""
  # A role that trusts the token of serviceAccountName. The chart mounts that token, for the audience sts.amazonaws.com.
  # Leave it empty if EKS gives the service account its role.
  roleArn: ""
  # The name of a ConfigMap with ca.crt, if the store's certificate comes from an authority of your own.
  caConfigMap: ""

# Serves MQTT and HTTP clients. docs/gateway.md explains the settings.
gateway:
  enabled: false
  # The name of a Secret with identity.key. No other process may use that key.
  keySecret: bft-gateway
  # Runs two pods, of which one is active and ready. An upgrade then reaches a pod only when you delete it.
  standby: false
  topics: []
  root: ""
  # The AMQP virtual hosts, such as {name: /, topic: jobs}. Without one, the gateway does not serve AMQP.
  # Add `shared: true` if other gateways have queues in the same topic.
  vhosts: []
  allowOrigins: []
  # The names of a Secret with tls.crt and tls.key, and of one with users.yaml. With both, the gateway gets a Service.
  # With neither, it listens on its pod's loopback, where only `kubectl port-forward` reaches it. If that does not
  # connect as root, set allowAnyLocalUser, which also admits the pod's other containers.
  tlsSecret: ""
  usersSecret: ""
  allowAnyLocalUser: false
  service:
    type: ClusterIP
    mqttPort: 8883
    httpPort: 443
    amqpPort: 5671
    annotations: {}
  persistence:
    size: 5Gi
    storageClass: ""
    accessMode: ReadWriteOnce
  resources:
    requests: {cpu: 250m, memory: 512Mi}
    limits: {memory: 1Gi}
  extraArgs: []
  extraEnv: []

# Runs one orderer, for every ordered topic that names its key. docs/order.md explains the set-up.
orderer:
  enabled: false
  # The name of a Secret with the identity.key that `bft witness init` puts in the folder orderer. No other process
  # may use that key.
  keySecret: bft-orderer
  # The volume holds the orderer's votes. Never restore it from a snapshot or a backup.
  persistence:
    size: 5Gi
    storageClass: ""
    accessMode: ReadWriteOnce
  resources:
    requests: {cpu: 250m, memory: 512Mi}
    limits: {memory: 1Gi}
  # Further options and environment variables for `bft order run`, such as --pause or BFT_PROXY.
  extraArgs: []
  extraEnv: []

# These two need the Prometheus Operator. Its selectors must match the labels.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
# The rules cover every job whose name starts with "bft", so enable them in only one release for each Prometheus.
prometheusRule:
  enabled: false
  labels: {}

# The remaining settings apply to the witnesses, the gateway and the orderer.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1654
  runAsGroup: 1654
  # This group may read the keys and write to the volume.
  fsGroup: 1654
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
podAnnotations: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
