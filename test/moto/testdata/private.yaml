# A private cluster with everything that a public one lacks: NAT gateways, bastions, a load balancer
# that workers depend on, an SSH key, and policies and access lists of its own,
# and alarms.
apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata:
  name: private.example.com
  annotations:
    quorate.dev/alarms-topic: arn:aws:sns:us-east-1:123456789012:alarms
spec:
  additionalPolicies:
    node: '[{"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": ["arn:aws:s3:::artifacts/*"]}]'
  api:
    loadBalancer:
      class: Network
      type: Public
  cloudLabels:
    team: platform
  cloudProvider: aws
  configBase: s3://state.example.com/private.example.com
  etcdClusters:
  - name: main
    etcdMembers:
    - name: a
      instanceGroup: control-plane-a
      encryptedVolume: true
      volumeType: io1
      volumeIops: 200
    - name: b
      instanceGroup: control-plane-b
      encryptedVolume: true
      volumeType: io1
      volumeIops: 200
    - name: c
      instanceGroup: control-plane-c
      encryptedVolume: true
      volumeType: io1
      volumeIops: 200
  - name: events
    etcdMembers:
    - name: a
      instanceGroup: control-plane-a
      volumeType: gp2
      volumeSize: 10
    - name: b
      instanceGroup: control-plane-b
      volumeType: gp2
      volumeSize: 10
    - name: c
      instanceGroup: control-plane-c
      volumeType: gp2
      volumeSize: 10
  iam:
    serviceAccountExternalPermissions:
    - name: reader
      namespace: team-*
      aws:
        inlinePolicy: '[{"Effect": "Allow", "Action": ["sqs:ReceiveMessage"], "Resource": ["*"]}]'
    useServiceAccountExternalPermissions: true
  kubernetesApiAccess:
  - 192.0.2.0/24
  kubernetesVersion: v1.34.2
  networkCIDR: 172.20.0.0/16
  networking:
    calico: {}
  nodePortAccess:
  - 198.51.100.0/24
  nonMasqueradeCIDR: 100.64.0.0/10
  serviceAccountIssuerDiscovery:
    additionalAudiences:
    - sts.amazonaws.com
    discoveryStore: s3://issuer/private.example.com
    enableAWSOIDCProvider: true
  sshAccess:
  - 203.0.113.0/24
  subnets:
  - name: private-a
    cidr: 172.20.32.0/19
    type: Private
    zone: us-east-1a
  - name: utility-a
    cidr: 172.20.0.0/22
    type: Utility
    zone: us-east-1a
  - name: private-b
    cidr: 172.20.64.0/19
    type: Private
    zone: us-east-1b
  - name: utility-b
    cidr: 172.20.4.0/22
    type: Utility
    zone: us-east-1b
  - name: private-c
    cidr: 172.20.96.0/19
    type: Private
    zone: us-east-1c
  - name: utility-c
    cidr: 172.20.8.0/22
    type: Utility
    zone: us-east-1c
  topology:
    dns:
      type: None
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: control-plane-a
  labels:
    kops.k8s.io/cluster: private.example.com
spec:
  role: ControlPlane
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: t3.medium
  minSize: 1
  maxSize: 1
  subnets:
  - private-a
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: control-plane-b
  labels:
    kops.k8s.io/cluster: private.example.com
spec:
  role: ControlPlane
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: t3.medium
  minSize: 1
  maxSize: 1
  subnets:
  - private-b
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: control-plane-c
  labels:
    kops.k8s.io/cluster: private.example.com
spec:
  role: ControlPlane
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: t3.medium
  minSize: 1
  maxSize: 1
  subnets:
  - private-c
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: nodes
  labels:
    kops.k8s.io/cluster: private.example.com
spec:
  role: Node
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: t3.medium
  minSize: 3
  maxSize: 6
  subnets:
  - private-a
  - private-b
  - private-c
  rootVolumeSize: 50
  volumes:
  - device: /dev/sdb
    size: 100
    type: gp3
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: bastions
  labels:
    kops.k8s.io/cluster: private.example.com
spec:
  role: Bastion
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: t3.medium
  minSize: 1
  maxSize: 1
  subnets:
  - utility-a
  - utility-b
  - utility-c
---
apiVersion: kops.k8s.io/v1alpha2
kind: SSHCredential
metadata:
  name: admin
  labels:
    kops.k8s.io/cluster: private.example.com
spec:
  publicKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIL5mtuUU9CjcAs4vSrgDfzpPcz2mCPGy30oqkTDPlWJf admin@example.com
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: mixed
  labels:
    kops.k8s.io/cluster: private.example.com
spec:
  role: Node
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: m5.large
  minSize: 1
  maxSize: 3
  mixedInstancesPolicy:
    instances: [m5.large, m5.xlarge]
    onDemandAboveBase: 50
  subnets:
  - private-a
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: spot
  labels:
    kops.k8s.io/cluster: private.example.com
spec:
  role: Node
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: m5.large
  maxPrice: "0.1"
  minSize: 1
  maxSize: 3
  subnets:
  - private-b
