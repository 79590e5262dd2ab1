{{- /* The ports of the proxies whose URLs are written in env and arguments, separated by spaces. */}}
{{- define "quorate.proxyPorts" -}}
{{- $urls := list }}
{{- range .Values.env }}
{{- if has (upper .name) (list "HTTPS_PROXY" "HTTP_PROXY" "QUORATE_PROXY") }}{{ $urls = append $urls .value }}{{ end }}
{{- end }}
{{- range .Values.arguments }}
{{- if hasPrefix "--proxy=" . }}{{ $urls = append $urls (regexReplaceAll "^--proxy=([^:=]*=)?" . "") }}{{ end }}
{{- end }}
{{- $defaults := dict "https" "443" "socks5" "1080" "socks5h" "1080" }}
{{- range compact $urls }}
{{- $port := regexFind ":[0-9]+$" (trimSuffix "/" .) | trimPrefix ":" }}
{{- $scheme := splitList "://" . | first }}
{{- printf "%s " ($port | default (get $defaults $scheme) | default "80") }}
{{- end }}
{{- end }}
