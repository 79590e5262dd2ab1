# An IPv6 cluster: pods and workers have no IPv4 addresses, the masters and the load balancer have both.
# Its VPC has a second range, with a subnet for things to come.
apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata:
  name: ipv6.example.com
spec:
  additionalNetworkCIDRs:
  - 10.1.0.0/16
  api:
    loadBalancer:
      class: Network
      type: Public
  cloudProvider: aws
  configBase: s3://state.example.com/ipv6.example.com
  dnsZone: example.com
  etcdClusters:
  - name: main
    etcdMembers:
    - name: a
      instanceGroup: control-plane-a
      encryptedVolume: true
    - name: b
      instanceGroup: control-plane-b
      encryptedVolume: true
    - name: c
      instanceGroup: control-plane-c
      encryptedVolume: true
  - name: events
    etcdMembers:
    - name: a
      instanceGroup: control-plane-a
      encryptedVolume: true
    - name: b
      instanceGroup: control-plane-b
      encryptedVolume: true
    - name: c
      instanceGroup: control-plane-c
      encryptedVolume: true
  kubernetesApiAccess:
  - 2001:db8:1::/48
  - 192.0.2.0/24
  kubernetesVersion: v1.34.2
  networkCIDR: 172.20.0.0/16
  networking:
    cilium: {}
  nodePortAccess:
  - 2001:db8:2::/48
  nonMasqueradeCIDR: ::/0
  sshAccess:
  - 2001:db8:3::/48
  subnets:
  - name: private-a
    ipv6CIDR: /64#1
    type: Private
    zone: us-east-1a
  - name: dualstack-a
    cidr: 172.20.32.0/19
    ipv6CIDR: /64#2
    type: DualStack
    zone: us-east-1a
  - name: utility-a
    cidr: 172.20.0.0/22
    ipv6CIDR: /64#3
    type: Utility
    zone: us-east-1a
  - name: private-b
    ipv6CIDR: /64#4
    type: Private
    zone: us-east-1b
  - name: dualstack-b
    cidr: 172.20.64.0/19
    ipv6CIDR: /64#5
    type: DualStack
    zone: us-east-1b
  - name: utility-b
    cidr: 172.20.4.0/22
    ipv6CIDR: /64#6
    type: Utility
    zone: us-east-1b
  - name: private-c
    ipv6CIDR: /64#7
    type: Private
    zone: us-east-1c
  - name: dualstack-c
    cidr: 172.20.96.0/19
    ipv6CIDR: /64#8
    type: DualStack
    zone: us-east-1c
  - name: utility-c
    cidr: 172.20.8.0/22
    ipv6CIDR: /64#9
    type: Utility
    zone: us-east-1c
  - name: spare-1
    cidr: 10.1.32.0/20
    ipv6CIDR: /64#10
    type: Public
    zone: us-east-1a
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: control-plane-a
  labels:
    kops.k8s.io/cluster: ipv6.example.com
spec:
  role: ControlPlane
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: t3.medium
  minSize: 1
  maxSize: 1
  subnets:
  - dualstack-a
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: control-plane-b
  labels:
    kops.k8s.io/cluster: ipv6.example.com
spec:
  role: ControlPlane
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: t3.medium
  minSize: 1
  maxSize: 1
  subnets:
  - dualstack-b
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: control-plane-c
  labels:
    kops.k8s.io/cluster: ipv6.example.com
spec:
  role: ControlPlane
  image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
  machineType: t3.medium
  minSize: 1
  maxSize: 1
  subnets:
  - dualstack-c
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: nodes
  labels:
    kops.k8s.io/cluster: ipv6.example.com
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
