{{- /*
The StatefulSet has no pods meanwhile. Letting its own pods idle would need a rolling update to end that, and the first
server would wait for ever for a quorum.
*/ -}}
{{- if .Values.maintenance }}
{{- /* The members' services and budget must not select this pod. */}}
{{- $own := dict "app.kubernetes.io/name" (printf "%s-maintenance" .Chart.Name) }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "zk.objectName" . }}-maintenance
  {{- include "zk.metadata" . | nindent 2 }}
spec:
  replicas: 1
  strategy: { type: Recreate }
  selector:
    matchLabels: {{ toJson (mergeOverwrite (include "zk.selector" . | fromYaml) $own) }}
  template:
    metadata:
      labels: {{ toJson (mergeOverwrite (include "zk.podLabels" . | fromJson) $own) }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      hostname: {{ .Values.maintenance }}
      {{- include "zk.podSpec" . | nindent 6 }}
      # All nodes have the same system. So this pod starts after the last server has ended, and no server starts before its end.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/os
              labelSelector:
                matchLabels: {{- include "zk.selector" . | nindent 18 }}
      containers:
        - name: maintenance
          {{- include "zk.serverContainer" . | nindent 10 }}
          # Process 1 ignores a signal that it has no handler for.
          command: [sh, -c, 'trap "exit 0" TERM; sleep infinity & wait']
      volumes:
        - name: data
          persistentVolumeClaim: { claimName: data-{{ .Values.maintenance }} }
        {{- include "zk.volumes" . | trim | nindent 8 }}
{{- end }}
