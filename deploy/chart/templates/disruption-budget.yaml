{{- /* A single server has no quorum to protect, and a budget would not keep it running. */ -}}
{{- if gt (int .Values.replicas) 1 }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "zk.objectName" . | quote }}
  {{- include "zk.metadata" . | nindent 2 }}
spec:
  # Also with five pods: two of them may not be voters yet.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "zk.selector" . | nindent 6 }}
{{- end }}
