{{- if .Values.networkPolicy.enabled }}
{{- $selector := include "quorate.selector" . | fromYaml | toJson }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "quorate.name" . }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "quorate.selector" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports: [{port: web}]
      from: {{- if .Values.networkPolicy.webFrom }}{{- toYaml .Values.networkPolicy.webFrom | nindent 8 }}{{ else }}
        - podSelector: {}{{ end }}
        - podSelector: {matchLabels: {{ $selector }}} # standby replicas forward requests to the leader
    {{- if .Values.webhook.enabled }}
    - ports: [{port: webhook}]
      {{- with .Values.networkPolicy.webhookFrom }}
      from: {{- toYaml . | nindent 8 }}
        - podSelector: {matchLabels: {{ $selector }}}
      {{- end }}
    {{- end }}
  egress:
    - ports: [{port: web}{{ if .Values.webhook.enabled }}, {port: webhook}{{ end }}]
      to: [{podSelector: {matchLabels: {{ $selector }}}}]
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
    # The EKS Pod Identity agent, which gives a pod only the credentials of its own service account.
    - ports: [{port: 80, protocol: TCP}]
      to: [{ipBlock: {cidr: 169.254.170.23/32}}, {ipBlock: {cidr: "fd00:ec2::23/128"}}]
    {{- $ports := concat (toStrings (.Values.networkPolicy.egressPorts | default list)) (include "quorate.proxyPorts" . | splitList " ") | compact | uniq }}
    {{- /* A rule without ports would open all of them. */}}
    {{- with without $ports "80" }}
    # These have no ipBlock. With Cilium, the default of kops, none matches this cluster's own API servers and etcd members.
    - ports:
        {{- range . }}
        - {port: {{ . }}, protocol: TCP}
        {{- end }}
    {{- end }}
    {{- if has "80" $ports }}
    - ports: [{port: 80, protocol: TCP}]
      to:
        # Anywhere, except the instance metadata service, which has the node's credentials.
        - ipBlock: {cidr: 0.0.0.0/0, except: [169.254.169.254/32]}
        - ipBlock: {cidr: "::/0", except: ["fd00:ec2::254/128"]}
    {{- end }}
    {{- with .Values.networkPolicy.extraEgress }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end }}
