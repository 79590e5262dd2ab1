{{- include "quorate.check" . }}
{{- $keys := .Values.credentials.keys }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "quorate.name" . }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  # One replica is the leader, and the others are on standby. Each has its own cache.
  replicas: {{ if .Values.planOnly }}1{{ else }}{{ .Values.replicas }}{{ end }}
  serviceName: {{ include "quorate.name" . }}
  podManagementPolicy: Parallel
  revisionHistoryLimit: 3
  selector:
    matchLabels: {{- include "quorate.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "quorate.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        kubectl.kubernetes.io/default-container: quorate
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      serviceAccountName: {{ include "quorate.account" . }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.extraInitContainers }}
      initContainers: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: quorate
          image: {{ include "quorate.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - run
            {{- include "quorate.repository" . | nindent 12 }}
            - --cache-dir=/var/lib/quorate
            {{- with .Values.stateStore }}
            - {{ printf "--state-store=%s" . | quote }}
            {{- end }}
            {{- if .Values.planOnly }}
            - --plan-only
            {{- end }}
            {{- if .Values.planWithoutSandbox }}
            - --plan-without-sandbox
            {{- end }}
            - {{ printf "--log-level=%s" .Values.log.level | quote }}
            - {{ printf "--listen=:%d" (int .Values.web.port) | quote }}
            {{- with .Values.web.publicURL }}
            - {{ printf "--public-url=%s" . | quote }}
            {{- end }}
            {{- with .Values.web.signIn }}
            {{- if .issuer }}
            - {{ printf "--oidc-issuer=%s" .issuer | quote }}
            - {{ printf "--oidc-client-id=%s" .clientID | quote }}
            - --oidc-client-secret-file=/etc/quorate/sign-in/client-secret
            - {{ printf "--oidc-groups-claim=%s" .groupsClaim | quote }}
            {{- range .viewers }}
            - {{ printf "--viewers=%s" . | quote }}
            {{- end }}
            {{- range .operators }}
            - {{ printf "--operators=%s" . | quote }}
            {{- end }}
            {{- end }}
            {{- end }}
            {{- if .Values.webhook.enabled }}
            - {{ printf "--webhook-listen=:%d" (int .Values.webhook.port) | quote }}
            {{- end }}
            {{- if .Values.notifications.secret }}
            - {{ printf "--notify-file=/etc/quorate/notifications/%s" .Values.notifications.key | quote }}
            {{- end }}
            {{- with .Values.aws.roleARN }}
            - {{ printf "--role-arn=%s" . | quote }}
            {{- end }}
            - {{ printf "--kops-sources=%s" (join "," .Values.kops.sources) | quote }}
            {{- with .Values.kops.mirror }}
            - {{ printf "--kops-mirror=%s" . | quote }}
            {{- end }}
            {{- range .Values.kops.sha256 }}
            - {{ printf "--kops-sha256=%s" . | quote }}
            {{- end }}
            {{- range .Values.arguments }}
            - {{ . | quote }}
            {{- end }}
          env:
            - {name: HOME, value: /var/lib/quorate}
            {{- include "quorate.awsEnv" . | trim | nindent 12 }}
            {{- with $keys.knownHosts }}
            - {name: SSH_KNOWN_HOSTS, value: {{ printf "/etc/quorate/credentials/%s" . | quote }}}
            {{- end }}
            {{- with .Values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: web, containerPort: {{ .Values.web.port }}}
            {{- if .Values.webhook.enabled }}
            - {name: webhook, containerPort: {{ .Values.webhook.port }}}
            {{- end }}
          livenessProbe:
            httpGet: {path: /healthz, port: web}
            periodSeconds: 30
            timeoutSeconds: 5
            failureThreshold: 4
          readinessProbe:
            httpGet: {path: /readyz, port: web}
            periodSeconds: 10
            timeoutSeconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: state, mountPath: /var/lib/quorate}
            - {name: tmp, mountPath: /tmp}
            {{- if .Values.aws.webIdentity.roleARN }}
            - {name: web-identity, mountPath: /etc/quorate/web-identity, readOnly: true}
            {{- end }}
            {{- if .Values.aws.accessKeySecret }}
            - {name: aws, mountPath: /etc/quorate/aws, readOnly: true}
            {{- end }}
            {{- if .Values.credentials.secret }}
            - {name: credentials, mountPath: /etc/quorate/credentials, readOnly: true}
            {{- end }}
            {{- if .Values.web.signIn.secret }}
            - {name: sign-in, mountPath: /etc/quorate/sign-in, readOnly: true}
            {{- end }}
            {{- if .Values.notifications.secret }}
            - {name: notifications, mountPath: /etc/quorate/notifications, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      topologySpreadConstraints:
        - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {{ include "quorate.selector" . | fromYaml | toJson }}}}
      volumes:
        # The scratch directories of kops. The sandbox limits their size. A sizeLimit would evict the pod instead.
        - name: tmp
          emptyDir: {}
        {{- if not .Values.persistence.enabled }}
        - name: state
          emptyDir: {}
        {{- end }}
        {{- if .Values.aws.webIdentity.roleARN }}
        # The Kubernetes API does not accept a token with this audience.
        - name: web-identity
          projected:
            sources:
              - serviceAccountToken: {path: token, audience: {{ .Values.aws.webIdentity.audience | quote }}, expirationSeconds: 86400}
        {{- end }}
        # Secrets are mounted whole, not key by key, so that rotated values reach the pod.
        {{- with .Values.aws.accessKeySecret }}
        - name: aws
          secret: {secretName: {{ . | quote }}, defaultMode: 0440}
        {{- end }}
        {{- with .Values.credentials.secret }}
        - name: credentials
          secret: {secretName: {{ . | quote }}, defaultMode: 0440}
        {{- end }}
        {{- with .Values.web.signIn.secret }}
        - name: sign-in
          secret: {secretName: {{ . | quote }}, defaultMode: 0440}
        {{- end }}
        {{- with .Values.notifications.secret }}
        - name: notifications
          secret: {secretName: {{ . | quote }}, defaultMode: 0440}
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    - metadata: {name: state}
      spec:
        accessModes: [{{ .Values.persistence.accessMode }}]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.persistence.size }}}}
  {{- end }}
