{{/* Refuses what values.schema.json can't express. */}}
{{- define "zk.checks" -}}
{{- $name := include "zk.objectName" . }}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,50}[a-z0-9])?$" $name) }}
{{- fail (printf "the name %s becomes a host name: use at most 52 letters, digits and dashes, and begin with a letter. Set fullnameOverride, or choose another name for the release" $name) }}
{{- end }}
{{- $pods := include "zk.pods" . }}
{{- if and .Values.maintenance (not (has .Values.maintenance (splitList " " $pods))) }}
{{- fail (printf "maintenance: name one of the pods %s" $pods) }}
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
{{- range $value := list "commonLabels" "podLabels" }}
{{- range $label, $_ := include "zk.selector" $ | fromYaml }}
{{- if hasKey (get $.Values $value | default dict) $label }}
{{- fail (printf "%s: the chart selects its pods by %s; remove it" $value $label) }}
{{- end }}
{{- end }}
{{- end }}
{{- range .Values.extraVolumes }}
{{- if has .name (list "data" "tls") }}
{{- fail (printf "extraVolumes: the chart has its own volume %s; choose another name" .name) }}
{{- end }}
{{- end }}
{{- range .Values.extraVolumeMounts }}
{{- if regexMatch "^/data(/|$)" (clean .mountPath) }}
{{- fail (printf "extraVolumeMounts: %s would hide the member's data; choose a path outside /data" .mountPath) }}
{{- end }}
{{- end }}

{{- with (include "zk.installed" . | fromJson).set }}
{{- $present := int .spec.replicas }}
{{- /* During maintenance there are no pods, but first-start still has a port and the members as its arguments. */}}
{{- range dig "template" "spec" "initContainers" list .spec }}
{{- if and (eq .name "first-start") (eq $present 0) }}{{ $present = len (rest .args) }}{{ end }}
{{- end }}
{{- $wanted := int $.Values.replicas }}
{{- if and (lt $wanted $present) (not $.Values.membersRemoved) }}
{{- fail (printf "replicas: going from %d to %d would delete voters. Remove them with `reconfig -remove`, then set membersRemoved=true. If the ensemble has never started, just set it" $present $wanted) }}
{{- end }}
{{- if and (gt $wanted $present) (gt $present 0) (not $.Values.superUserSecret) }}
{{- fail (printf "replicas: going from %d to %d needs superUserSecret, because new pods vote only after `reconfig -add`" $present $wanted) }}
{{- end }}
{{- end }}
{{- end }}
