{{- /* Validates the rules that values.schema.json cannot express. */}}
{{- define "quorate.check" -}}
{{- $keys := .Values.credentials.keys }}
{{- range $keys }}{{ if and . (not $.Values.credentials.secret) }}{{ fail "credentials.keys needs credentials.secret: the name of a Secret that has them" }}{{ end }}{{ end }}
{{- if and .Values.webhook.enabled (not $keys.webhookSecret) }}{{ fail "webhook.enabled needs credentials.keys.webhookSecret: unsigned webhooks are rejected" }}{{ end }}
{{- if and .Values.host.app.id (not $keys.appKey) }}{{ fail "host.app needs credentials.keys.appKey" }}{{ end }}
{{- if and .Values.aws.accessKeySecret .Values.aws.webIdentity.roleARN }}{{ fail "set only one of aws.accessKeySecret and aws.webIdentity.roleARN" }}{{ end }}
{{- if and .Values.persistence.storageClass (not .Values.persistence.enabled) }}{{ fail "persistence.storageClass needs persistence.enabled" }}{{ end }}
{{- with .Values.web.signIn }}
{{- if and .issuer (not (and .clientID .secret $.Values.web.publicURL (or .viewers .operators))) }}{{ fail "web.signIn.issuer needs clientID, secret, viewers or operators, and web.publicURL" }}{{ end }}
{{- if and (not .issuer) (or .clientID .secret .viewers .operators) }}{{ fail "web.signIn needs issuer: without it the pages answer to the pod itself only" }}{{ end }}
{{- end }}
{{- range .Values.extraVolumes }}
{{- if regexMatch "^(state|tmp|sign-in|notifications|credentials|web-identity|aws)$" .name }}{{ fail (printf "extraVolumes: the chart uses the name %s for its own volume; choose another" .name) }}{{ end }}
{{- end }}
{{- if and .Values.webhook.ingress.enabled (not .Values.webhook.enabled) }}{{ fail "webhook.ingress needs webhook.enabled" }}{{ end }}
{{- if not (or .Values.stateStore .Values.planOnly) }}{{ fail "set stateStore, such as s3://state.example.com: without it, a new pod repairs no node while Git is down" }}{{ end }}
{{- end }}
