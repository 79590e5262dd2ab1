apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata:
  name: prod-1.example.com
spec:
  api:
    loadBalancer: {class: Network, type: Public}
  cloudProvider: aws
  clusterAutoscaler: {enabled: true}
  configBase: s3://state.example.com/prod-1.example.com
  etcdClusters:
  - name: main
    etcdMembers:
    - {name: a, instanceGroup: cp-a, encryptedVolume: true, volumeSize: 20}
    - {name: b, instanceGroup: cp-b, encryptedVolume: true, volumeSize: 20}
    - {name: c, instanceGroup: cp-c, encryptedVolume: true, volumeSize: 20}
  - name: events
    etcdMembers:
    - {name: a, instanceGroup: cp-a, encryptedVolume: true, volumeSize: 20}
    - {name: b, instanceGroup: cp-b, encryptedVolume: true, volumeSize: 20}
    - {name: c, instanceGroup: cp-c, encryptedVolume: true, volumeSize: 20}
  iam: {allowContainerRegistry: true}
  kubernetesApiAccess: [10.0.0.0/8]
  kubernetesVersion: 1.34.2
  networkCIDR: 172.20.0.0/16
  networking:
    cilium: {}
  nonMasqueradeCIDR: 100.64.0.0/10
  subnets:
  - {name: us-east-1a, zone: us-east-1a, cidr: 172.20.32.0/19, type: Public}
  - {name: us-east-1b, zone: us-east-1b, cidr: 172.20.64.0/19, type: Public}
  - {name: us-east-1c, zone: us-east-1c, cidr: 172.20.96.0/19, type: Public}
  topology:
    dns: {type: Public}
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: cp-a
  labels: {kops.k8s.io/cluster: prod-1.example.com}
spec:
  role: Master
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: t3.medium
  minSize: 1
  maxSize: 1
  subnets: [us-east-1a]
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: cp-b
  labels: {kops.k8s.io/cluster: prod-1.example.com}
spec:
  role: Master
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: t3.medium
  minSize: 1
  maxSize: 1
  subnets: [us-east-1b]
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: cp-c
  labels: {kops.k8s.io/cluster: prod-1.example.com}
spec:
  role: Master
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: t3.medium
  minSize: 1
  maxSize: 1
  subnets: [us-east-1c]
---
# On-demand workers, at least one for each zone.
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: nodes
  labels: {kops.k8s.io/cluster: prod-1.example.com}
spec:
  role: Node
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: t3.medium
  minSize: 3
  maxSize: 6
  subnets: [us-east-1a, us-east-1b, us-east-1c]
---
# Spot workers. With several types, Auto Scaling can launch another when one runs out.
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: spot
  labels: {kops.k8s.io/cluster: prod-1.example.com}
spec:
  role: Node
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: t3.medium
  mixedInstancesPolicy:
    instances: [t3.medium, t3a.medium]
    onDemandBase: 0
    onDemandAboveBase: 0
    spotAllocationStrategy: capacity-optimized-prioritized
  minSize: 2
  maxSize: 6
  subnets: [us-east-1a, us-east-1b, us-east-1c]
---
# This group has no node until the cluster autoscaler needs one.
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: batch
  labels: {kops.k8s.io/cluster: prod-1.example.com}
spec:
  role: Node
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: t3.medium
  minSize: 0
  maxSize: 3
  subnets: [us-east-1a, us-east-1b, us-east-1c]
