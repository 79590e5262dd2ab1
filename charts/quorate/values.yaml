# values.schema.json checks what is set here; see docs/how-to/deploy.md.

image: # none is published yet
  repository: ghcr.io/quorate/quorate
  tag: "" # appVersion of the chart
  digest: "" # sha256:…, which counts more than the tag
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The repository that holds the clusters: this one, or several below. url is required.
repository:
  url: ""
  branch: main
  tag: "" # rather than the branch
  commit: "" # all 40 digits, rather than either
  path: ""
  shard: "" # the name of this release among several with different paths: see docs/how-to/shard-a-repository.md

# The Git host, where it cannot be told by the URL, such as github or git: see docs/how-to/connect-a-git-host.md.
host:
  kind: ""
  url: ""
  app: # a GitHub App, instead of a token
    id: 0
    installation: 0

# A Secret that is there already. The chart makes none: what is in values is in Helm's own Secret, and often
# in Git. Name the keys that it has; empty ones are not used.
credentials:
  secret: ""
  keys:
    gitToken: "" # to fetch and push over https
    hostToken: "" # to speak to the Git host
    appKey: "" # private key of the GitHub App
    sshKey: "" # to fetch and push over ssh
    sshPassphrase: "" # of that key, if it has one
    knownHosts: "" # host keys for ssh
    webhookSecret: "" # what webhooks are signed with

# Several repositories, rather than the one above; each says everything itself, with credentials from a Secret
# of its own, and the same keys.
repositories: []
#  - name: platform # its webhooks arrive at /platform
#    url: https://github.com/acme/clusters.git
#    branch: main # or tag, or commit
#    path: clusters
#    trustedCommit: 3f786850e387550fdab836ed7e6dc881de23001b
#    clusters: {canary.example.com: {branch: next}} # what these follow instead
#    host: {kind: github, app: {id: 42, installation: 4711}}
#    credentials: {secret: quorate-platform, keys: {appKey: app.pem, webhookSecret: webhook}}

# Only plan, and change nothing: one pod, with a role that can only read. See docs/how-to/deploy.md.
planOnly: false

# One of them leads, and the others stand by: docs/how-to/deploy.md.
replicas: 2

aws:
  # Role to assume on top of what the service account has; empty for none.
  roleARN: ""

serviceAccount:
  create: true
  name: "" # default: that of the release
  # eks.amazonaws.com/role-arn: arn:aws:iam::123456789012:role/quorate
  annotations: {}

# A volume for each: a cache with the mirror and the pages of runs. They stay when the release is deleted.
persistence:
  storageClass: ""
  # ReadWriteOncePod where the driver of the volume knows it: then Kubernetes, too, sees to it that one pod has it.
  accessMode: ReadWriteOnce
  size: 5Gi

# Health, metrics and the pages. Without sign-in the pages answer to the pod itself only: kubectl port-forward.
web:
  port: 8081
  # Its URL for users; statuses link there.
  publicURL: ""
  # By OpenID Connect: docs/how-to/use-the-web-ui.md.
  signIn:
    issuer: ""
    clientID: ""
    secret: "" # a Secret that is there already, whose key client-secret holds that of the client
    groupsClaim: groups
    viewers: [] # groups that may see the pages; "*" is all who can sign in
    operators: [] # groups that may also press Check now

# Where the Git host tells of pushes; needs credentials.keys.webhookSecret. May be reached by strangers.
webhook:
  enabled: false
  port: 8080
  ingress:
    enabled: false
    className: ""
    host: ""
    tlsSecret: ""
    annotations: {}

# A Secret that says in a file who is told when a cluster is unhealthy or blocked: docs/how-to/send-notifications.md.
notifications:
  secret: ""
  key: notify

# For the Prometheus operator. Let its Prometheus in with networkPolicy.webFrom.
serviceMonitor:
  enabled: false
  interval: ""
  labels: {}

# Alerts for it: rules.yaml of the chart, explained in docs/how-to/on-call.md.
prometheusRule:
  enabled: false
  labels: {}

# A ConfigMap with the dashboard, which Grafana's sidecar finds by its label. To import it by hand: dashboard.json.
grafanaDashboard:
  enabled: false
  labels: {grafana_dashboard: "1"}

networkPolicy:
  enabled: true
  # Who may reach the web port and the webhook port: lists of NetworkPolicyPeers. An empty list opens the web port
  # to the namespace, and the webhook port to all sources.
  webFrom: []
  webhookFrom: []
  # Ports that the service may reach, anywhere: https, ssh, a Kubernetes API with an ACM certificate, and the client and
  # quarantine ports of etcd. The chart adds the port of each proxy whose URL is written in env or arguments.
  egressPorts: [443, 22, 8443, 4001, 4002, 4003, 4004, 3992, 3994, 3995, 4005]
  # More NetworkPolicyEgressRules, such as for Prometheus, or for a proxy whose URL is in a Secret.
  extraEgress: []

log:
  level: info

# More flags of `quorate run`, such as --poll=1m.
arguments: []
# More environment, such as HTTPS_PROXY; see the Container of Kubernetes.
env: []

# More Volumes, VolumeMounts and init Containers, such as for a private CA or another kops: see docs/how-to/deploy.md.
extraVolumes: []
extraVolumeMounts: []
extraInitContainers: []

# Where kops comes from; see docs/how-to/install-kops.md. The image has the default version.
kops:
  # Add download to get other versions on demand. They are kept on the volume: at most 8, of about 250 MiB each.
  sources: [bundled]
  # A URL to download from, in place of kops's GitHub releases.
  mirror: ""
  # The digests of the only binaries that may run, the bundled one included. If empty, every binary from the sources may.
  sha256: []

# The limit is 1 GiB for the service, and 512 MiB for each of the 4 kops processes that may run at once.
resources:
  requests: {cpu: 100m, memory: 512Mi}
  limits: {memory: 3Gi}

# Steps in progress are finished when the pod is told to end; one takes two minutes at most.
terminationGracePeriodSeconds: 180

podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
