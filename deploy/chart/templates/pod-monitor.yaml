{{- if .Values.metrics.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "zk.objectName" . | quote }}
  {{- include "zk.metadata" . | nindent 2 }}
spec:
  selector:
    matchLabels: {{- include "zk.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      # The rules in monitoring/server-alerts.yml expect "zookeeper" in the job's name.
      relabelings: [{ targetLabel: job, replacement: zookeeper-{{ include "zk.objectName" . }} }]
{{- end }}
