# README.md explains these values.

shards: 2  # the largest tested cluster has 256 pods
replicas: 1  # per shard, besides the primary. There are shards * (1 + replicas) pods, at least 3
maxmemory: 1gb  # per pod, in mb or gb

# A pod that only votes, for a third machine or zone. With it, one shard needs only two other pods.
witness:
  enabled: false
  resources: {}  # empty: 100m of CPU, and 128Mi of memory
  storageClass: ""  # empty: persistence.storageClass
  nodeSelector: {}  # the witness does not inherit these three from the other pods
  tolerations: []
  affinity: {}

# Additional server options. docs/production.md recommends:
#   maxmemory-keys: 25%  # raise or omit it if sessions are in plain keys
config: {}

# Cluster-wide settings, applied with CLUSTER SET.
clients:
  role: master  # or "true"
  multi: refuse  # or split
  events: all  # or own

# Accounts by name, and session policies by namespace. Each upgrade applies them.
accounts: {}
#  shop:
#    rules: +@session +@connection -@dangerous ns:shop
#    existingSecret: shop  # default: the Secret with the cluster's password
#    passwordKeys: [password]  # default: the account's name. With two, both passwords work
#    enabled: true  # false: delete the account
policies: {}
#  shop: {max: 5}

image:
  repository: cloakroom
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# A Secret with the keys `password` and `cluster`. Empty: the chart generates one.
# With Argo CD or `helm template`, set this (and tls.existingSecret, for TLS) by the second sync.
existingSecret: ""

tls:
  enabled: false
  existingSecret: ""  # with tls.crt, tls.key and ca.crt. Empty: the chart generates one
  serverName: ""  # the name that the Jobs expect in that certificate. Empty: the full name of each pod
  authClients: false  # require client certificates signed by that CA

persistence:
  enabled: true  # false: a replaced pod starts empty and does a full resync
  size: 10Gi  # five times maxmemory, or more
  storageClass: ""
  name: data  # the prefix of the claims' names

# A CronJob that runs `cloakroom-cli backup create`.
backup:
  enabled: false
  schedule: "30 3 * * *"
  keep: 14
  existingClaim: ""  # empty: the chart creates one, with the next two values
  size: 50Gi
  storageClass: ""
  sidecar: {}  # a container that runs after each backup, and copies /backups elsewhere
  extraVolumes: []  # for the volumeMounts of this container, and of restore.download

# A Job that fills a new installation. Clients are locked out until you disable it again.
restore:
  enabled: false
  path: ""  # one backup below /backups. Empty: the newest
  options: []  # of `cloakroom-cli backup restore`, such as --with-sessions
  download: {}  # a container that runs first, and fetches backups into /backups
  claims: []  # instead of a backup: the data volumes of a cluster that has lost its quorum

service:  # the one for clients
  type: ClusterIP
  annotations: {}
  loadBalancerSourceRanges: []

# Restricts connections to the servers. The lists hold peers, as in a NetworkPolicy's `from`.
networkPolicy:
  enabled: false
  clients: []  # ports 6379 and 7379. Empty: all pods of this Kubernetes namespace
  monitoring: []  # port 9121. Empty: all pods of this Kubernetes namespace
  nodes: []  # all ports, for nodes of the cluster that the chart does not manage

serviceAccount:
  create: false
  name: ""  # empty: the chart's name if it creates one, or else the namespace's default
  annotations: {}

zones:
  enabled: false  # spread across topology.kubernetes.io/zone instead of machines

disruptionBudget:
  enabled: true

# For the Prometheus Operator.
monitoring:
  podMonitor: false
  rules: false
  labels: {}  # the labels that your Prometheus selects on

# Overrides fields of the pods' securityContext. runAsUser, runAsGroup and fsGroup are 10001 by default.
podSecurityContext: {}
openshift: false  # leave out those three, so that the platform assigns them

drainSeconds: 5  # how long a terminating pod keeps serving, so that the Service removes it first
resyncSeconds: 3600  # how long a terminating primary then waits for a running replica to catch up
clusterDomain: cluster.local
fullnameOverride: ""

# Overrides the defaults: a request of one CPU, and a memory request and limit of 1.5 * maxmemory.
resources: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
podAnnotations: {}
podLabels: {}
commonLabels: {}  # for all objects and pods
extraVolumes: []  # for the servers
extraVolumeMounts: []
jobs:
  annotations: {}
  podAnnotations: {}  # such as sidecar.istio.io/inject: "false"
