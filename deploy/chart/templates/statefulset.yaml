{{- include "zk.checks" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "zk.objectName" . | quote }}
  {{- include "zk.metadata" . | nindent 2 }}
spec:
  replicas: {{ if .Values.maintenance }}0{{ else }}{{ .Values.replicas }}{{ end }}
  serviceName: {{ include "zk.objectName" . }}-members
  # No pod is ready before there is a quorum, so none may wait for another.
  podManagementPolicy: Parallel
  # Without `partition`, a pod that is deleted during an update can come back with the former template.
  updateStrategy: { type: RollingUpdate, rollingUpdate: { partition: 0 } }
  # Lets services and DNS learn a pod's new address before the next pod goes.
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "zk.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{ include "zk.podLabels" . }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "zk.podSpec" . | nindent 6 }}
      {{- if eq (include "zk.antiAffinity" .) "auto" }}
      # Members share a node only if the cluster has fewer nodes than members. A tainted or drained node counts.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {{- include "zk.selector" . | nindent 14 }}
      {{- end }}
      affinity:
        podAntiAffinity:
          {{- if eq (include "zk.antiAffinity" .) "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "zk.selector" . | nindent 18 }}
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
            - weight: 100
              podAffinityTerm:
                topologyKey: {{ . }}
                labelSelector:
                  matchLabels: {{- include "zk.selector" $ | nindent 20 }}
            {{- end }}
      initContainers:
        # Tells a new ensemble from a lost volume.
        - name: first-start
          {{- include "zk.container" . | nindent 10 }}
          command: [node, /opt/curator-ts/first-start.js]
          args:
            - '8080'
            {{- range include "zk.pods" . | splitList " " }}
            - {{ . }}.{{ include "zk.domain" $ }}
            {{- end }}
          volumeMounts:
            - { name: data, mountPath: /data }
      containers:
        - name: zookeeper
          {{- include "zk.serverContainer" . | nindent 10 }}
          ports:
            - { name: client, containerPort: 2181 }
            - { name: quorum, containerPort: 2888 }
            - { name: election, containerPort: 3888 }
            - { name: admin, containerPort: 8080 }
            {{- if .Values.metrics.enabled }}
            - { name: metrics, containerPort: 7000 }
            {{- end }}
          # The port opens after the data is loaded, which may take ten minutes.
          startupProbe:
            httpGet: { path: /commands/ruok, port: admin }
            periodSeconds: 2
            timeoutSeconds: 10
            failureThreshold: 300
          # Not /ready: without a quorum, restarts would keep the survivors from forming one.
          livenessProbe:
            httpGet: { path: /commands/ruok, port: admin }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          # An election must not empty the client service, so one failure is not enough.
          readinessProbe:
            httpGet: { path: /ready, port: admin }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 3
      {{- with include "zk.volumes" . | trim }}
      volumes: {{- . | nindent 8 }}
      {{- end }}
  # Kubernetes refuses to change these too, so they get no labels or annotations from the values.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.storage.size }} }
