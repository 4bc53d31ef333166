{{- if .Values.metrics.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "zk.labels" . | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "zk.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      # The rules in monitoring/server-alerts.yml expect "zookeeper" in the job's name.
      relabelings: [{ targetLabel: job, replacement: zookeeper-{{ .Release.Name }} }]
{{- end }}
