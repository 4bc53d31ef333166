{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "zk.objectName" . | quote }}
  {{- include "zk.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "zk.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # Without TLS, whoever reaches the quorum port can read and write everything. No policy applies to the kubelet's probes.
    - ports: [{ port: 2181 }, { port: 2888 }, { port: 3888 }, { port: 8080 }]
      from:
        - podSelector:
            matchLabels: {{- include "zk.selector" . | nindent 14 }}
    {{- /* A rule with an empty `from` would admit everybody. */}}
    {{- with .Values.networkPolicy.clientsFrom }}
    - ports: [{ port: 2181 }]
      from: {{ toJson . }}
    {{- end }}
    {{- if and .Values.metrics.enabled .Values.networkPolicy.metricsFrom }}
    - ports: [{ port: 7000 }]
      from: {{ toJson .Values.networkPolicy.metricsFrom }}
    {{- end }}
{{- end }}
