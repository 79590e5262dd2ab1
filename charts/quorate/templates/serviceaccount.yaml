{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "quorate.account" . }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
# Quorate does not use the API of the cluster that it runs in.
automountServiceAccountToken: false
{{- end }}
