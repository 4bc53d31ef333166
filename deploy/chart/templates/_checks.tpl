{{/* Refuses what values.schema.json can't express. */}}
{{- define "zk.checks" -}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,50}[a-z0-9])?$" .Release.Name) }}
{{- fail "the release's name becomes a host name: use at most 52 letters, digits and dashes, and begin with a letter" }}
{{- end }}
{{- if and .Values.metrics.podMonitor (not .Values.metrics.enabled) }}
{{- fail "metrics.podMonitor needs metrics.enabled" }}
{{- end }}

{{- $members := "(server|group|weight)\\..*|dynamicConfigFile|reconfigEnabled|standaloneEnabled" }}
{{- $folders := "dataDir|dataLogDir|db\\.autocreate" }}
{{- $ports := "(client|secureClient)Port(Address)?|metricsProvider\\.(className|httpPort)" }}
{{- $probes := "leaderServes|admin\\.(enableServer|serverPort|serverAddress|commandURL|forceHttps)" }}
{{- range $key, $_ := .Values.config }}
{{- if regexMatch (printf "^(%s|%s|%s|%s)$" $members $folders $ports $probes) $key }}
{{- fail (printf "config.%s: the chart's members, volumes, ports or probes depend on this setting; remove it" $key) }}
{{- end }}
{{- end }}
{{- range .Values.env }}
{{- if regexMatch "^ZOO_(MY_ID|SERVERS|CFG_EXTRA|DATA_DIR|DATA_LOG_DIR|STANDALONE_ENABLED|ADMINSERVER_ENABLED)$" .name }}
{{- fail (printf "env: the chart depends on %s; remove it, and put settings into `config`" .name) }}
{{- end }}
{{- end }}

{{- /* Without a cluster, as in `helm template`, lookup finds nothing. */}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $present := int .spec.replicas }}
{{- $wanted := int $.Values.replicas }}
{{- if and (lt $wanted $present) (not $.Values.membersRemoved) }}
{{- fail (printf "replicas: going from %d to %d would delete voters. Remove them with `reconfig -remove`, then set membersRemoved=true" $present $wanted) }}
{{- end }}
{{- if and (gt $wanted $present) (gt $present 0) (not $.Values.superUserSecret) }}
{{- fail (printf "replicas: going from %d to %d needs superUserSecret, because new pods vote only after `reconfig -add`" $present $wanted) }}
{{- end }}
{{- end }}
{{- end }}
