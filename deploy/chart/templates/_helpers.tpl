{{- define "zk.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "zk.labels" -}}
{{ include "zk.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* What follows a pod's name in its DNS name. */}}
{{- define "zk.domain" -}}
{{ .Release.Name }}-members.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The lines of all members, separated by spaces. Pod 0 is server 1. */}}
{{- define "zk.servers" -}}
{{- range $index := until (int .Values.replicas) }}
{{- if $index }} {{ end }}server.{{ add1 $index }}={{ $.Release.Name }}-{{ $index }}.{{ include "zk.domain" $ }}:2888:3888;2181
{{- end }}
{{- end }}

{{/* The stores in the TLS Secret, as settings after the given prefix. */}}
{{- define "zk.stores" -}}
{{ . }}keyStore.type=PEM
{{ . }}keyStore.location=/tls/tls.crt
{{ . }}keyStore.keyLocation=/tls/tls.key
{{ . }}trustStore.type=PEM
{{ . }}trustStore.location=/tls/ca.crt
{{- end }}

{{/* The settings of zoo.cfg, one a line. */}}
{{- define "zk.settings" -}}
{{- /* The list of members is stored with the data. So a new `replicas` can't give two pods different majorities. */ -}}
reconfigEnabled=true
{{- /* A member with an empty volume may have lost it, so it doesn't vote until it has copied the data. */}}
db.autocreate=false
{{- /* A new pod's name may still resolve to its former address. */}}
quorumListenOnAllIPs=true
{{- if .Values.superUserSecret }}
DigestAuthenticationProvider.superDigest=$(SUPER_DIGEST)
{{- end }}
{{- if .Values.tls.secret }}
secureClientPort=2181
ssl.clientAuth={{ .Values.tls.clientAuth }}
{{ include "zk.stores" "ssl." }}
{{ include "zk.stores" "ssl.quorum." }}
{{- end }}
{{- if .Values.metrics.enabled }}
metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider
metricsProvider.httpPort=7000
{{- end }}
{{- $settings := dict "autopurge.purgeInterval" 1 "4lw.commands.whitelist" "srvr,mntr" }}
{{- if .Values.tls.secret }}{{ $_ := set $settings "sslQuorum" true }}{{ end }}
{{- range $key, $value := .Values.config }}{{ $_ := set $settings $key $value }}{{ end }}
{{- range $key, $value := $settings }}
{{- /* As text, Helm would write 1000000 as 1e+06. Kubernetes reads $$ as $. */}}
{{ $key }}={{ kindIs "string" $value | ternary (toString $value) (toJson $value) | replace "$" "$$" }}
{{- end }}
{{- end }}

{{/* What the init container and the server's container share. */}}
{{- define "zk.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: { drop: [ALL] }
resources: {{ toJson .Values.resources }}
{{- end }}
