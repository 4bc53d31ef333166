{{/* What the members' pods share with the pod for maintenance. */}}

{{- define "zk.podLabels" -}}
{{- toJson (merge (dict) (.Values.podLabels | default dict) (include "zk.objectLabels" . | fromJson)) }}
{{- end }}

{{- define "zk.podSpec" -}}
automountServiceAccountToken: false
# A service named zoo would add variables that begin with ZOO_.
enableServiceLinks: false
terminationGracePeriodSeconds: 30
securityContext: {{ toJson .Values.podSecurityContext }}
{{- with include "zk.account" . }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- $secrets := .Values.image.pullSecrets | default list }}
{{- range (include "zk.global" . | fromJson).imagePullSecrets }}
{{- $secrets = append $secrets (kindIs "string" . | ternary (dict "name" .) .) }}
{{- end }}
{{- with uniq $secrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* The volumes beside `data`. */}}
{{- define "zk.volumes" -}}
{{- with .Values.tls.secret }}
- name: tls
  # 288 is the mode 0440.
  secret: { secretName: {{ quote . }}, defaultMode: 288 }
{{- end }}
{{- range .Values.extraVolumes }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* What all containers share. */}}
{{- define "zk.container" -}}
{{- $repository := .Values.image.repository }}
{{- with (include "zk.global" . | fromJson).imageRegistry }}
{{- /* As for Docker, the first part is a registry if it has a dot or a port. */}}
{{- $repository = printf "%s/%s" . (regexReplaceAll "^([^/]*[.:][^/]*|localhost)/" $repository "") }}
{{- end -}}
image: {{ printf "%s:%s" $repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: { drop: [ALL] }
resources: {{ toJson .Values.resources }}
{{- end }}

{{/* A container with the server's settings and files. */}}
{{- define "zk.serverContainer" -}}
{{ include "zk.container" . }}
env:
  {{- with .Values.superUserSecret }}
  - name: SUPER_DIGEST
    valueFrom:
      secretKeyRef: { name: {{ quote . }}, key: digest }
  {{- end }}
  # The pod's host name selects its line.
  - name: ZOO_SERVERS
    value: {{ include "zk.servers" . | quote }}
  - { name: ZOO_STANDALONE_ENABLED, value: 'false' }
  - { name: ZOO_ADMINSERVER_ENABLED, value: 'true' }
  - { name: ZOO_LOG_LEVEL, value: {{ .Values.logLevel | default "info" }} }
  - name: ZOO_CFG_EXTRA
    value: |- {{- include "zk.settings" . | nindent 6 }}
  {{- if .Values.tls.secret }}
  # For zkcli in the pod.
  - name: CLIENT_JVMFLAGS
    value: >-
      -Dzookeeper.client.secure=true
      {{- include "zk.stores" "-Dzookeeper.ssl." | nindent 6 }}
  {{- end }}
  {{- range .Values.env }}
  - {{ toJson . }}
  {{- end }}
volumeMounts:
  - { name: data, mountPath: /data }
  {{- if .Values.tls.secret }}
  - { name: tls, mountPath: /tls, readOnly: true }
  {{- end }}
  {{- range .Values.extraVolumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end }}
