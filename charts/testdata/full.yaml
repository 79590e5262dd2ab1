image: {repository: registry.example.com/quorate, digest: "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"}
imagePullSecrets: [{name: registry}]
repository: {url: "https://github.com/acme/clusters.git", branch: live, path: clusters}
stateStore: s3://state.example.com
host: {kind: github, url: "https://github.example.com", app: {id: 123456789, installation: 42}}
credentials:
  secret: quorate-credentials
  keys: {gitToken: git, hostToken: host, appKey: app.pem, sshKey: id_ed25519, sshPassphrase: passphrase, knownHosts: known_hosts, webhookSecret: webhook, trustedKeys: signers}
aws: {roleARN: "arn:aws:iam::210987654321:role/clusters"}
serviceAccount:
  name: operator
  annotations: {"eks.amazonaws.com/role-arn": "arn:aws:iam::123456789012:role/quorate"}
persistence: {enabled: true, storageClass: gp3, size: 10Gi, accessMode: ReadWriteOncePod}
web: {port: 9081, publicURL: "https://quorate.example.com"}
webhook:
  enabled: true
  port: 9080
  ingress: {enabled: true, className: nginx, host: hooks.example.com, tlsSecret: hooks-tls, annotations: {cert-manager.io/issuer: letsencrypt}}
networkPolicy:
  webFrom: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
  webhookFrom: [{ipBlock: {cidr: 192.30.252.0/22}}]
log: {level: debug}
arguments: ["--poll=1m"]
env: [{name: HTTPS_PROXY, value: "http://proxy.example.com:3128"}]
podAnnotations: {example.com/owner: ops}
podLabels: {team: ops}
nodeSelector: {kubernetes.io/arch: amd64}
tolerations: [{key: ops, operator: Exists}]
affinity: {nodeAffinity: {}}
notifications: {secret: quorate-people, key: people}
serviceMonitor: {enabled: true, interval: 30s, labels: {release: prometheus}}
prometheusRule: {enabled: true, labels: {release: prometheus}}
grafanaDashboard: {enabled: true}
extraVolumes: [{name: ca, secret: {secretName: private-ca}}, {name: kops, emptyDir: {}}]
extraVolumeMounts: [{name: ca, mountPath: /etc/quorate/ca, readOnly: true}, {name: kops, mountPath: /opt/kops, readOnly: true}]
extraInitContainers:
  - name: kops
    image: registry.example.com/kops:1.35.1
    command: [cp, /kops, /opt/kops/kops-1.35.1]
    volumeMounts: [{name: kops, mountPath: /opt/kops}]
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
