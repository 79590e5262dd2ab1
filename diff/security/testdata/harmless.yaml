# The cluster of TestPlainValuesStayInPlace. It has each block with a harmless text field, and enables the addons that read them.
# The test writes into the last group, and into the last item of a list.
apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata: {name: plain.example.com, labels: {}, annotations: {}}
spec:
  api: {loadBalancer: {class: Network, type: Public}}
  awsLoadBalancerController: {enabled: true}
  certManager: {enabled: true}
  cloudLabels: {}
  cloudProvider: aws
  clusterAutoscaler: {enabled: true, expander: priority}
  configBase: s3://state/plain.example.com
  containerd: {runc: {}}
  etcdClusters:
  - name: main
    etcdMembers: [{name: a, instanceGroup: control-plane}]
  - name: events
    etcdMembers: [{name: a, instanceGroup: control-plane}]
    manager: {env: [{name: ETCD_QUOTA_BACKEND_BYTES, value: "1"}]}
  iam: {useServiceAccountExternalPermissions: true}
  kubeAPIServer: {}
  kubeControllerManager: {}
  kubeScheduler: {}
  kubelet: {kubeReserved: {}, systemReserved: {}}
  kubernetesVersion: v1.34.2
  masterKubelet: {kubeReserved: {}, systemReserved: {}}
  networkCIDR: 172.20.0.0/16
  networking: {cilium: {ipam: eni}}
  nonMasqueradeCIDR: 100.64.0.0/10
  rollingUpdate: {}
  serviceAccountIssuerDiscovery: {discoveryStore: "s3://discovery/plain", enableAWSOIDCProvider: true}
  subnets:
  - {name: a, cidr: 172.20.32.0/19, type: Public, zone: us-east-1a}
  - {name: b, cidr: 172.20.64.0/19, type: Public, zone: us-east-1b}
  topology: {dns: {type: Public}}
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: control-plane, labels: {kops.k8s.io/cluster: plain.example.com}}
spec: {role: Master, image: ami-1, machineType: t3.medium, minSize: 1, maxSize: 1, subnets: [a]}
---
# This group inherits the Cluster's values, which the last group overrides.
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: defaults, labels: {kops.k8s.io/cluster: plain.example.com}}
spec: {role: Node, image: ami-1, machineType: t3.medium, subnets: [a]}
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: nodes, labels: {kops.k8s.io/cluster: plain.example.com}, annotations: {}}
spec:
  autoscale: true
  cloudLabels: {}
  containerd: {runc: {}}
  image: ami-1
  kubelet: {kubeReserved: {}, systemReserved: {}}
  machineType: t3.medium
  maxSize: 2
  nodeLabels: {}
  role: Node
  rollingUpdate: {}
  subnets: [a]
  volumes: [{device: /dev/xvdd, size: 20, encrypted: true}]
