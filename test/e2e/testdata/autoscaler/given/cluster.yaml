apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata:
  name: small.example.com
  annotations:
    quorate.dev/ready-within: 10m
spec:
  api:
    loadBalancer:
      class: Network
      type: Public
  cloudProvider: aws
  configBase: s3://state.example.com/small.example.com
  etcdClusters:
  - name: main
    etcdMembers:
    - name: a
      instanceGroup: master-us-east-1a
      volumeSize: 20
  - name: events
    etcdMembers:
    - name: a
      instanceGroup: master-us-east-1a
      volumeSize: 20
  kubernetesApiAccess:
  - 0.0.0.0/0
  kubernetesVersion: v1.34.2
  channel: none
  # The defaults are 15, 10 and 10 minutes.
  clusterAutoscaler:
    enabled: true
    maxNodeProvisionTime: 5m
    scaleDownDelayAfterAdd: 30s
    scaleDownUnneededTime: 30s
  topology:
    dns:
      type: None
  networkCIDR: 172.20.0.0/16
  networking:
    cilium: {}
  nonMasqueradeCIDR: 100.64.0.0/10
  sshAccess:
  - 10.0.0.0/8
  subnets:
  - name: us-east-1a
    cidr: 172.20.32.0/19
    type: Public
    zone: us-east-1a
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: master-us-east-1a
  labels:
    kops.k8s.io/cluster: small.example.com
spec:
  role: Master
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: t3.medium
  minSize: 1
  maxSize: 1
  subnets:
  - us-east-1a
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: batch
  labels:
    kops.k8s.io/cluster: small.example.com
spec:
  role: Node
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: c5.xlarge
  minSize: 0
  maxSize: 2
  subnets:
  - us-east-1a
  nodeLabels:
    example.com/queue: nightly
  taints:
  - dedicated=batch:NoSchedule
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: nodes
  labels:
    kops.k8s.io/cluster: small.example.com
spec:
  role: Node
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: m5.xlarge
  minSize: 1
  maxSize: 5
  subnets:
  - us-east-1a
