{{- include "zk.checks" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "zk.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ .Release.Name }}-members
  # No pod is ready before there is a quorum, so none may wait for another.
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate }
  # Lets services and DNS learn a pod's new address before the next pod goes.
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "zk.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "zk.labels" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      # A service named zoo would add variables that begin with ZOO_.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext: {{ toJson .Values.podSecurityContext }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{ toJson . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{ toJson . }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{ toJson . }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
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
            {{- range until (int .Values.replicas) }}
            - {{ $.Release.Name }}-{{ . }}.{{ include "zk.domain" $ }}
            {{- end }}
          volumeMounts:
            - { name: data, mountPath: /data }
      containers:
        - name: zookeeper
          {{- include "zk.container" . | nindent 10 }}
          env:
            {{- with .Values.superUserSecret }}
            - name: SUPER_DIGEST
              valueFrom:
                secretKeyRef: { name: {{ quote . }}, key: digest }
            {{- end }}
            # The pod's host name selects its line.
            - name: ZOO_SERVERS
              value: {{ include "zk.servers" . | quote }}
            - { name: ZOO_STANDALONE_ENABLED, value: 'false' }
            - { name: ZOO_ADMINSERVER_ENABLED, value: 'true' }
            - { name: ZOO_LOG_LEVEL, value: {{ .Values.logLevel | default "info" }} }
            - name: ZOO_CFG_EXTRA
              value: |- {{- include "zk.settings" . | nindent 16 }}
            {{- if .Values.tls.secret }}
            # For zkcli in the pod.
            - name: CLIENT_JVMFLAGS
              value: >-
                -Dzookeeper.client.secure=true
                {{- include "zk.stores" "-Dzookeeper.ssl." | nindent 16 }}
            {{- end }}
            {{- range .Values.env }}
            - {{ toJson . }}
            {{- end }}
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
          volumeMounts:
            - { name: data, mountPath: /data }
            {{- if .Values.tls.secret }}
            - { name: tls, mountPath: /tls, readOnly: true }
            {{- end }}
      {{- with .Values.tls.secret }}
      volumes:
        - name: tls
          # 288 is the mode 0440.
          secret: { secretName: {{ quote . }}, defaultMode: 288 }
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.storage.size }} }
