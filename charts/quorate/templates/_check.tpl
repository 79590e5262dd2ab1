{{- /* Validates the rules that values.schema.json cannot express. */}}
{{- define "quorate.check" -}}
{{- if .Values.repositories }}
{{- if or .Values.credentials.secret .Values.host.kind .Values.host.url .Values.host.app.id }}{{ fail "with repositories, write credentials and host under each of them" }}{{ end }}
{{- $names := list }}
{{- $signed := false }}
{{- range $r := .Values.repositories }}
{{- if has $r.name $names }}{{ fail (printf "two repositories are called %s" $r.name) }}{{ end }}
{{- $names = append $names $r.name }}
{{- $keys := dig "credentials" "keys" dict $r }}
{{- if and (dig "host" "app" "id" 0 $r) (not $keys.appKey) }}{{ fail (printf "repository %s: host.app needs credentials.keys.appKey" $r.name) }}{{ end }}
{{- if $keys.webhookSecret }}{{ $signed = true }}{{ end }}
{{- end }}
{{- if and .Values.webhook.enabled (not $signed) }}{{ fail "webhook.enabled needs credentials.keys.webhookSecret of some repository: unsigned webhooks are rejected" }}{{ end }}
{{- else }}
{{- $keys := .Values.credentials.keys }}
{{- range $keys }}{{ if and . (not $.Values.credentials.secret) }}{{ fail "credentials.keys needs credentials.secret: the name of a Secret that has them" }}{{ end }}{{ end }}
{{- if and .Values.webhook.enabled (not $keys.webhookSecret) }}{{ fail "webhook.enabled needs credentials.keys.webhookSecret: unsigned webhooks are rejected" }}{{ end }}
{{- if and .Values.host.app.id (not $keys.appKey) }}{{ fail "host.app needs credentials.keys.appKey" }}{{ end }}
{{- end }}
{{- with .Values.web.signIn }}
{{- if and .issuer (not (and .clientID .secret $.Values.web.publicURL (or .viewers .operators))) }}{{ fail "web.signIn.issuer needs clientID, secret, viewers or operators, and web.publicURL" }}{{ end }}
{{- if and (not .issuer) (or .clientID .secret .viewers .operators) }}{{ fail "web.signIn needs issuer: without it the pages answer to the pod itself only" }}{{ end }}
{{- end }}
{{- range .Values.extraVolumes }}
{{- if regexMatch "^(state|tmp|config|sign-in|notifications|credentials(-[0-9]+)?)$" .name }}{{ fail (printf "extraVolumes: the chart uses the name %s for its own volume; choose another" .name) }}{{ end }}
{{- end }}
{{- if and .Values.webhook.ingress.enabled (not .Values.webhook.enabled) }}{{ fail "webhook.ingress needs webhook.enabled" }}{{ end }}
{{- end }}
