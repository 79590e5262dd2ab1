{{- /* The environment variables with which the AWS SDK finds its credentials. */}}
{{- define "quorate.awsEnv" -}}
{{- $names := list }}
{{- range .Values.env }}{{ $names = append $names .name }}{{ end }}
{{- /* Not every cluster enforces the NetworkPolicy. Where one does, the SDK would wait for timeouts. */}}
{{- if not (has "AWS_EC2_METADATA_DISABLED" $names) }}
- {name: AWS_EC2_METADATA_DISABLED, value: "true"}
{{- end }}
{{- with .Values.aws.webIdentity.roleARN }}
- {name: AWS_ROLE_ARN, value: {{ . | quote }}}
- {name: AWS_WEB_IDENTITY_TOKEN_FILE, value: /etc/quorate/web-identity/token}
{{- end }}
{{- if .Values.aws.accessKeySecret }}
- {name: QUORATE_AWS_KEY_DIR, value: /etc/quorate/aws}
{{- end }}
{{- end }}
