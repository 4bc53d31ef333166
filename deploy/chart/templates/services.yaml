# Gives each pod its DNS name. The members must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "zk.objectName" . }}-members
  {{- include "zk.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "zk.selector" . | nindent 4 }}
  ports:
    - { name: tcp-client, port: 2181, targetPort: client }
    - { name: tcp-quorum, port: 2888, targetPort: quorum }
    - { name: tcp-election, port: 3888, targetPort: election }
---
# Leads clients to a member that serves.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "zk.objectName" . | quote }}
  {{- include "zk.metadata" . | nindent 2 }}
spec:
  selector: {{- include "zk.selector" . | nindent 4 }}
  ports:
    - { name: tcp-client, port: 2181, targetPort: client }
