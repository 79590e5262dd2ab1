{{- with .Values.webhook.ingress }}
{{- if .enabled }}
# Exposes only the webhook endpoint. The web UI needs authentication, and is not exposed here.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "quorate.name" $ }}-webhook
  labels: {{- include "quorate.labels" $ | nindent 4 }}
  {{- with .annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .className }}
  ingressClassName: {{ . | quote }}
  {{- end }}
  {{- with .tlsSecret }}
  tls: [{hosts: [{{ $.Values.webhook.ingress.host | quote }}], secretName: {{ . | quote }}}]
  {{- end }}
  rules:
    - host: {{ .host | quote }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: {service: {name: {{ include "quorate.name" $ }}-webhook, port: {name: webhook}}}
{{- end }}
{{- end }}
