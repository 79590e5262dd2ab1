{{- if and .Values.podDisruptionBudget.enabled (not .Values.planOnly) (gt (int .Values.replicas) 1) }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "quorate.name" . }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  # One replica must stay, to continue the rollout that evicts the other.
  maxUnavailable: 1
  # A service that lacks credentials is never ready, and must not block drains.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "quorate.selector" . | nindent 6 }}
{{- end }}
