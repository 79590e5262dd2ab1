apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata:
  name: ha.example.com
  annotations:
    quorate.dev/prune: "true"
    {{- if .Paused}}
    quorate.dev/paused: kops is at work
    {{- end}}
    {{- with .RotateKeys}}
    quorate.dev/rotate-keys: "{{.}}"
    {{- end}}
    {{- with .Drift}}
    quorate.dev/drift: {{.}}
    {{- end}}
    {{- with .ReadyWithin}}
    quorate.dev/ready-within: {{.}}
    {{- end}}
    {{- with .Restore}}
    quorate.dev/restore: "{{.}}"
    {{- end}}
    {{- with .Confirm}}
    quorate.dev/confirm: {{.}}
    {{- end}}
spec:
  api:
    loadBalancer: {class: Network, type: Public}
  authorization: {rbac: {}}
  {{- with .Team}}
  cloudLabels: {team: {{.}}}
  {{- end}}
  cloudProvider: aws
  configBase: s3://state.example.com/ha.example.com
  etcdClusters:
  - name: main
    manager: {backupInterval: 2m}
    etcdMembers:
    {{- range .Zones}}
    - {name: {{$.Member .}}, instanceGroup: control-plane-{{.}}}
    {{- end}}
  - name: events
    etcdMembers:
    {{- range .Zones}}
    - {name: {{$.Member .}}, instanceGroup: control-plane-{{.}}}
    {{- end}}
  hooks:
  - name: enabled-hook.service
    useRawManifest: true
    manifest: |
      [Service]
      Type=oneshot
      RemainAfterExit=yes
      ExecStart=/bin/true
      [Install]
      WantedBy=multi-user.target
  iam: {allowContainerRegistry: true}
  {{- with .FeatureGate}}
  kubeControllerManager:
    featureGates: { {{.}}: "true" }
  {{- end}}
  kubernetesApiAccess: [0.0.0.0/0]
  kubernetesVersion: {{.KubernetesVersion}}
  networkCIDR: 172.20.0.0/16
  networking:
    kubenet: {}
  nonMasqueradeCIDR: 100.64.0.0/10
  sshAccess: [10.0.0.0/8]
  subnets:
  - {name: a, zone: us-east-1a, type: Public, cidr: 172.20.16.0/24}
  - {name: b, zone: us-east-1b, type: Public, cidr: 172.20.32.0/24}
  - {name: c, zone: us-east-1c, type: Public, cidr: 172.20.48.0/24}
  {{- if .Moved}}
  - {name: d, zone: us-east-1d, type: Public, cidr: 172.20.64.0/24}
  {{- end}}
  topology:
    dns: {type: None}
  updatePolicy: external

  # The instances are containers, and the registry has no images of these addons.
  cloudConfig: {awsEBSCSIDriver: {managed: false}}
  containerd: {skipInstall: true, version: 2.2.10}
  kubeProxy: {conntrackMaxPerCore: 0}
  # Nodes see the host's disk. With kops's default, they take no pods when less than a tenth of it is free.
  kubelet: {anonymousAuth: false, cgroupDriver: cgroupfs, evictionHard: 'memory.available<100Mi,nodefs.available<1Gi,imagefs.available<1Gi'}
  nodeTerminationHandler: {enabled: false}
  ntp: {managed: false}
{{- range .Zones}}
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: control-plane-{{.}}
  {{- with $.RollControlPlaneAt}}
  annotations: {quorate.dev/roll-at: "{{.}}"}
  {{- end}}
  labels: {kops.k8s.io/cluster: ha.example.com}
spec:
  role: Master
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: t3.medium
  minSize: 1
  maxSize: 1
  subnets: [{{.}}]
{{- end}}
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: nodes
  {{- with .RollWorkersAt}}
  annotations: {quorate.dev/roll-at: "{{.}}"}
  {{- end}}
  labels: {kops.k8s.io/cluster: ha.example.com}
spec:
  role: Node
  image: 099720109477/{{.WorkerImage}}
  machineType: t3.medium
  minSize: {{or .Workers 2}}
  maxSize: {{or .Workers 2}}
  subnets: [a, b]
  {{- with .WorkerProfile}}
  iam: {profile: "arn:aws:iam::123456789012:instance-profile/{{.}}"}
  {{- end}}
  {{- with .Team}}
  nodeLabels: {example.com/team: {{.}}}
  {{- end}}
{{- if .TargetGroups}}
  externalLoadBalancers: [{targetGroupArn: "{{.TargetGroups.nodes}}"}]
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: edge
  {{- with .RollWorkersAt}}
  annotations: {quorate.dev/roll-at: "{{.}}"}
  {{- end}}
  labels: {kops.k8s.io/cluster: ha.example.com}
spec:
  role: Node
  image: 099720109477/{{.WorkerImage}}
  machineType: t3.medium
  minSize: 1
  maxSize: 1
  subnets: [a]
  externalLoadBalancers: [{targetGroupArn: "{{.TargetGroups.edge}}"}]
{{- end}}
{{- if .Hooked}}
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: hooked
  labels: {kops.k8s.io/cluster: ha.example.com}
spec:
  role: Node
  image: 099720109477/{{.WorkerImage}}
  machineType: t3.medium
  minSize: 1
  maxSize: 1
  subnets: [a]
  hooks:
  - name: plain-hook.service
    manifest: |
      Type=oneshot
      RemainAfterExit=yes
      ExecStart=/bin/true
  {{- if .HoldHooked}}
  rollingUpdate: {drainAndTerminate: false}
  {{- end}}
  {{- with .Team}}
  nodeLabels: {example.com/team: {{.}}}
  {{- end}}
{{- end}}
