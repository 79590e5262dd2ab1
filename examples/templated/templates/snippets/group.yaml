apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: {{ .name }}
  labels:
    kops.k8s.io/cluster: {{ .cluster.clusterName }}
spec:
  role: {{ .role }}
  image: {{ .cluster.image }}
  machineType: {{ .cluster.instanceType }}
  minSize: {{ .min }}
  maxSize: {{ .max }}
  subnets: {{ toJson .zones -}}
