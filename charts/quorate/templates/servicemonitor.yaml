{{- with .Values.serviceMonitor }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "quorate.name" $ }}
  labels:
    {{- include "quorate.labels" $ | nindent 4 }}
    {{- with .labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "quorate.selector" $ | nindent 6 }}
  endpoints:
    - port: web
      path: /metrics
      honorLabels: true # or the operator's label "service" would replace the AWS service of a request
      {{- with .interval }}
      interval: {{ . | quote }}
      {{- end }}
{{- end }}
{{- end }}
