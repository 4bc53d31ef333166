{{/* Kubernetes refuses to change a StatefulSet's selector, so no value goes into it. A chart's alias is its name here. */}}
{{- define "zk.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "zk.objectLabels" -}}
{{- $own := dict "app.kubernetes.io/managed-by" .Release.Service }}
{{- toJson (merge $own (include "zk.selector" . | fromYaml) (.Values.commonLabels | default dict)) }}
{{- end }}

{{/* What all objects have beside their name. */}}
{{- define "zk.metadata" -}}
namespace: {{ .Release.Namespace | quote }}
labels: {{ include "zk.objectLabels" . }}
{{- with .Values.commonAnnotations }}
annotations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* The names of all members' pods, separated by spaces. */}}
{{- define "zk.pods" -}}
{{- range $index := until (int .Values.replicas) }}
{{- if $index }} {{ end }}{{ include "zk.objectName" $ }}-{{ $index }}
{{- end }}
{{- end }}

{{/* Empty for the namespace's default account. After `--reuse-values`, the values may lack `serviceAccount`. */}}
{{- define "zk.account" -}}
{{- with .Values.serviceAccount }}
{{- if .name }}{{ .name }}{{ else if .create }}{{ include "zk.objectName" $ }}{{ end }}
{{- end }}
{{- end }}

{{/* What follows a pod's name in its DNS name. */}}
{{- define "zk.domain" -}}
{{ include "zk.objectName" . }}-members.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The lines of all members, separated by spaces. Pod 0 is server 1. */}}
{{- define "zk.servers" -}}
{{- range $index, $pod := include "zk.pods" . | splitList " " }}
{{- if $index }} {{ end }}server.{{ add1 $index }}={{ $pod }}.{{ include "zk.domain" $ }}:2888:3888;2181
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
