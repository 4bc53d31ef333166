{{/* What depends on the release that is installed, and on the parent chart. */}}

{{/* Not empty if a parent chart has set `enabled`. A parent that doesn't may rely on the release's name, and on its own image. */}}
{{- define "zk.followsParent" -}}
{{- if and (not .Chart.IsRoot) (hasKey .Values "enabled") }}true{{ end }}
{{- end }}

{{- define "zk.global" -}}
{{- toJson (and (include "zk.followsParent" .) .Values.global | default dict) }}
{{- end }}

{{/* The name that the values give to a new release's objects. */}}
{{- define "zk.wantedName" -}}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride }}
{{- else if or .Values.nameOverride (include "zk.followsParent" .) }}
{{- printf "%s-%s" .Release.Name (.Values.nameOverride | default .Chart.Name | lower | replace "_" "-") }}
{{- else }}
{{- .Release.Name }}
{{- end }}
{{- end }}

{{/*
As JSON: `set` is the release's StatefulSet, if it has one. `hasCluster` is false under `helm template`, where lookup finds nothing.
A lookup that is forbidden aborts Helm. So this reads only the namespace's StatefulSets, and no nodes.
The answer is kept in the context, because each use of a name needs it.
*/}}
{{- define "zk.installed" -}}
{{- if not (hasKey . "zkInstalled") }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "zk.wantedName" .) }}
{{- $all := dict }}
{{- if not $set }}{{ $all = lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}{{ end }}
{{- $selector := include "zk.selector" . | fromYaml }}
{{- range $all.items }}
{{- $isOurs := and (deepEqual .spec.selector.matchLabels $selector) (eq .spec.serviceName (printf "%s-members" .metadata.name)) }}
{{- if $isOurs }}{{ $set = . }}{{ end }}
{{- end }}
{{- $_ := set . "zkInstalled" (toJson (dict "set" $set "hasCluster" (not (empty (or $set $all))))) }}
{{- end }}
{{- .zkInstalled }}
{{- end }}

{{/* A release keeps its name. Under another one, Helm would delete the ensemble, and start an empty one on new volumes. */}}
{{- define "zk.objectName" -}}
{{- $wanted := include "zk.wantedName" . }}
{{- $name := dig "set" "metadata" "name" $wanted (include "zk.installed" . | fromJson) }}
{{- if and (ne $name $wanted) (or .Values.fullnameOverride .Values.nameOverride) }}
{{- fail (printf "renaming %s to %s would leave its volumes behind, and start an empty ensemble. Set fullnameOverride=%s" $name $wanted $name) }}
{{- end }}
{{- $name }}
{{- end }}

{{/* The value, but `required` in place of `auto` unless the release is known to do without that. */}}
{{- define "zk.antiAffinity" -}}
{{- $installed := include "zk.installed" . | fromJson }}
{{- $rule := dig "set" "spec" "template" "spec" "affinity" "podAntiAffinity" "requiredDuringSchedulingIgnoredDuringExecution" list $installed }}
{{- if and (eq .Values.antiAffinity "auto") (or $rule (not $installed.hasCluster)) }}required{{ else }}{{ .Values.antiAffinity }}{{ end }}
{{- end }}
