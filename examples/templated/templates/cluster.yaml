apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata:
  name: {{ .clusterName }}
spec:
  api:
    loadBalancer: {class: Network, type: Public}
  cloudProvider: aws
  configBase: s3://state.example.com/{{ .clusterName }}
  etcdClusters:
{{- range list "main" "events" }}
  - name: {{ . }}
    etcdMembers:
{{- range $.zones }}
    - {name: {{ . }}, instanceGroup: control-plane-{{ . }}, encryptedVolume: true}
{{- end }}
{{- end }}
  kubernetesApiAccess: [10.0.0.0/8]
  kubernetesVersion: {{ .kubernetesVersion }}
  networkCIDR: 172.20.0.0/16
  networking:
    cilium: {}
  nonMasqueradeCIDR: 100.64.0.0/10
  subnets:
{{- range $i, $zone := .zones }}
  - {name: {{ $zone }}, zone: {{ $zone }}, type: Public, cidr: 172.20.{{ mul 32 (add1 $i) }}.0/19}
{{- end }}
{{- range .zones }}
---
{{ include "group.yaml" (dict "name" (print "control-plane-" .) "role" "Master" "min" 1 "max" 1 "zones" (list .) "cluster" $) }}
{{- end }}
---
{{ include "group.yaml" (dict "name" "nodes" "role" "Node" "min" 1 "max" .maxNodes "zones" .zones "cluster" $) }}
