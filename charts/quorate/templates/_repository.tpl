{{- /* The flags for the repository and its Git host. */}}
{{- define "quorate.repository" -}}
{{- $keys := .Values.credentials.keys }}
{{- $files := "/etc/quorate/credentials" }}
- {{ printf "--repo=%s" .Values.repository.url | quote }}
{{- if .Values.repository.tag }}
- {{ printf "--tag=%s" .Values.repository.tag | quote }}
{{- else if .Values.repository.commit }}
- {{ printf "--commit=%s" .Values.repository.commit | quote }}
{{- else }}
- {{ printf "--branch=%s" .Values.repository.branch | quote }}
{{- end }}
{{- with .Values.repository.shard }}
- {{ printf "--shard=%s" . | quote }}
{{- end }}
{{- with .Values.repository.path }}
- {{ printf "--path=%s" . | quote }}
{{- end }}
{{- with .Values.host.kind }}
- {{ printf "--host=%s" . | quote }}
{{- end }}
{{- with .Values.host.url }}
- {{ printf "--host-url=%s" . | quote }}
{{- end }}
{{- if .Values.host.app.id }}
- {{ printf "--host-app-id=%d" (int64 .Values.host.app.id) | quote }}
- {{ printf "--host-app-installation=%d" (int64 .Values.host.app.installation) | quote }}
- {{ printf "--host-app-key-file=%s/%s" $files $keys.appKey | quote }}
{{- end }}
{{- with $keys.gitToken }}
- {{ printf "--git-token-file=%s/%s" $files . | quote }}
{{- end }}
{{- with $keys.hostToken }}
- {{ printf "--host-token-file=%s/%s" $files . | quote }}
{{- end }}
{{- with $keys.sshKey }}
- {{ printf "--ssh-key=%s/%s" $files . | quote }}
{{- end }}
{{- with $keys.sshPassphrase }}
- {{ printf "--ssh-passphrase-file=%s/%s" $files . | quote }}
{{- end }}
{{- with $keys.trustedKeys }}
- {{ printf "--trusted-keys-file=%s/%s" $files . | quote }}
{{- end }}
{{- if .Values.webhook.enabled }}
- {{ printf "--webhook-secret-file=%s/%s" $files $keys.webhookSecret | quote }}
{{- end }}
{{- end }}
