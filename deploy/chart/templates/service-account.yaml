{{- if (.Values.serviceAccount | default dict).create }}
{{- $metadata := include "zk.metadata" . | fromYaml }}
{{- with .Values.serviceAccount.annotations }}
{{- $metadata = mergeOverwrite $metadata (dict "annotations" .) }}
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "zk.account" . | quote }}
  {{- toYaml $metadata | nindent 2 }}
automountServiceAccountToken: false
{{- end }}
