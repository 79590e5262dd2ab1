# values.schema.json validates these values. See docs/how-to/deploy-with-helm.md.
# The pages that these comments name are below https://github.com/quorate/quorate/blob/main/.

image: # no image is published yet
  repository: ghcr.io/quorate/quorate
  tag: "" # default: the chart's appVersion
  digest: "" # sha256:…, which overrides the tag
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The Git repository with the cluster manifests. url is required.
repository:
  url: ""
  branch: main
  tag: "" # follow this tag instead of the branch
  commit: "" # a full 40-digit hash, instead of a branch or tag
  path: ""
  shard: "" # this release's name, if several releases watch different paths; see docs/how-to/run-many-clusters.md#shard-a-repository

# The kops state store, such as s3://state.example.com. Required unless planOnly: a new pod finds its clusters there while Git is down.
stateStore: ""

# The kind of Git host, such as github or git, if it cannot be detected from the URL. See docs/how-to/connect-a-git-host.md.
host:
  kind: ""
  url: ""
  app: # a GitHub App, instead of a token
    id: 0
    installation: 0

# An existing Secret with the credentials. The chart does not create one, because values end up in Helm's release
# Secret, and often in Git. Under keys, name the Secret's key for each credential, and leave unused ones empty.
credentials:
  secret: ""
  keys:
    gitToken: "" # to fetch and push over https
    hostToken: "" # for the Git host's API
    appKey: "" # private key of the GitHub App
    sshKey: "" # to fetch and push over ssh
    sshPassphrase: "" # passphrase of the ssh key, if it has one
    knownHosts: "" # host keys for ssh
    webhookSecret: "" # to verify webhook signatures
    trustedKeys: "" # public keys, of which one must have signed the head; see docs/how-to/require-signed-commits.md

# Only plan, and change nothing. This runs one pod, and needs only a read-only role. See docs/how-to/prepare-for-production.md.
planOnly: false

# Plan pull requests even on a node without Landlock, where their authors could make kops read the pod's credentials.
planWithoutSandbox: false

# One replica is the leader, and the others are on standby. See docs/concepts/how-quorate-works.md#leader-and-standby.
replicas: 2

# Lets drains evict only one replica at a time. A single replica gets no budget.
podDisruptionBudget:
  enabled: true

# The pods never use their node's role. EKS Pod Identity needs none of these values. See docs/how-to/set-up-aws-credentials.md.
aws:
  # IAM roles for service accounts (IRSA) on a cluster without the pod identity webhook, such as one of kops.
  webIdentity:
    roleARN: ""
    audience: amazonaws.com # a client ID of the IAM OIDC provider; kops registers this one
  # An existing Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, for a cluster without an OIDC provider.
  accessKeySecret: ""
  # An IAM role to assume with the pod's credentials; empty for none.
  roleARN: ""

serviceAccount:
  create: true
  name: "" # default: derived from the release name
  # eks.amazonaws.com/role-arn: arn:aws:iam::123456789012:role/quorate
  annotations: {}

# Each replica caches the Git mirror and the web UI's run pages, by default in an emptyDir. The state is in S3.
persistence:
  # Keep the cache on a PersistentVolume instead, which outlives the release. To change this, uninstall the release first.
  enabled: false
  storageClass: ""
  # Use ReadWriteOncePod if the volume driver supports it. Kubernetes then also ensures that only one pod uses the volume.
  accessMode: ReadWriteOnce
  size: 5Gi

# Health probes, metrics and the web UI. Without signIn, the UI is only served to localhost: use kubectl port-forward.
web:
  port: 8081
  # The URL at which users reach the UI. Commit statuses link to it.
  publicURL: ""
  # Sign-in with OpenID Connect. See docs/how-to/use-the-web-ui.md.
  signIn:
    issuer: ""
    clientID: ""
    secret: "" # an existing Secret with the OIDC client secret under the key client-secret
    groupsClaim: groups
    viewers: [] # groups that may view the UI; "*" allows every signed-in user
    operators: [] # groups that may also press Check now, Pause and Resume

# The endpoint for the Git host's webhooks. It needs credentials.keys.webhookSecret, and may be exposed publicly.
webhook:
  enabled: false
  port: 8080
  ingress:
    enabled: false
    className: ""
    host: ""
    tlsSecret: ""
    annotations: {}

# An existing Secret whose file lists whom to notify of what, one receiver per line:
#   slack https://hooks.slack.com/services/T000/B000/XXXX environments=prod kinds=problems
# See docs/how-to/send-notifications.md.
notifications:
  secret: ""
  key: notify

# A ServiceMonitor for the Prometheus operator. Allow traffic from Prometheus with networkPolicy.webFrom.
serviceMonitor:
  enabled: false
  interval: ""
  labels: {}

# A PrometheusRule with the alerts in the chart's rules.yaml. docs/how-to/respond-to-an-alert.md explains them.
prometheusRule:
  enabled: false
  labels: {}

# A ConfigMap with the dashboard, which Grafana's sidecar finds by its label. You can also import dashboard.json by hand.
grafanaDashboard:
  enabled: false
  labels: {grafana_dashboard: "1"}

networkPolicy:
  enabled: true
  # Who may reach the web port and the webhook port: lists of NetworkPolicyPeers. An empty list opens the web port
  # to the namespace, and the webhook port to all sources.
  webFrom: []
  webhookFrom: []
  # Ports that the service may reach, anywhere: https, ssh, a Kubernetes API with an ACM certificate, the client and
  # quarantine ports of etcd, mail, and Prometheus. The chart adds the port of each proxy whose URL is written in env or arguments.
  egressPorts: [443, 22, 8443, 4001, 4002, 4003, 4004, 3992, 3994, 3995, 4005, 25, 465, 587, 9090]
  # More NetworkPolicyEgressRules, such as for a Git host on another port, or for a proxy whose URL is in a Secret.
  extraEgress: []

log:
  level: info

# More flags of `quorate run`, such as --poll=1m.
arguments: []
# More environment variables, such as HTTPS_PROXY, in the format of a container's env.
env: []

# More Volumes, VolumeMounts and init Containers, such as for a private CA or another kops: see docs/how-to/deploy-with-helm.md.
extraVolumes: []
extraVolumeMounts: []
extraInitContainers: []

# Where kops comes from; see docs/how-to/install-kops.md. The image has the default version.
kops:
  # Add download to get other versions on demand. They are kept in the cache: at most 8, of about 250 MiB each.
  sources: [bundled]
  # A URL to download from, instead of kops's GitHub releases.
  mirror: ""
  # The digests of the only binaries that may run, the bundled one included. If empty, any binary from the sources may run.
  sha256: []

# The limit is 1 GiB for the service, and 512 MiB for each of the 4 kops processes that may run at once.
# The storage is for 1 GiB each of Git history, pull requests and scratch files, and 2 GiB of kops versions. It has no limit,
# which would evict the pod in the middle of every clone of a larger repository.
resources:
  requests: {cpu: 100m, memory: 512Mi, ephemeral-storage: 5Gi}
  limits: {memory: 3Gi}

# On termination, the service finishes the steps in progress. A step takes at most two minutes.
terminationGracePeriodSeconds: 180

podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
