{{- /* After an upgrade with --reuse-values, the values may have no section for the orderer. */}}
{{- if (.Values.orderer).enabled }}
{{- $orderer := .Values.orderer }}
{{- $component := list . "orderer" }}
# Two orderers with one key could contradict each other. A StatefulSet stops the old pod before it starts the new one.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}-orderer
  labels: {{- include "bft.labels" $component | nindent 4 }}
spec:
  replicas: 1
  serviceName: {{ .Release.Name }}-orderer-pods
  # With the default policy, an upgrade would not replace an orderer that is not ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "bft.selector" $component | nindent 6 }}
  template:
    metadata:
      labels: {{- include "bft.selector" $component | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "bft.pod" . | nindent 6 }}
      containers:
        - name: orderer
          {{- include "bft.container" . | nindent 10 }}
          {{- include "bft.readiness" .Values.probes.readiness | nindent 10 }}
          args:
            - order
            - run
            - --cluster=/etc/bft/cluster/cluster.yaml
            - --identity=/etc/bft/keys/identity.key
            - --key-permissions=relaxed
            - --data=/var/lib/bft/data
            - --metrics={{ include "bft.listenHost" . }}:9464
            - --log-format={{ .Values.log.format }}
            - --log-level={{ .Values.log.level }}
            {{- range $orderer.extraArgs }}
            - {{ quote . }}
            {{- end }}
          {{- with $orderer.extraEnv }}
          env: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - {name: metrics, containerPort: 9464}
          resources: {{- toYaml $orderer.resources | nindent 12 }}
          volumeMounts:
            - {name: cluster, mountPath: /etc/bft/cluster, readOnly: true}
            - {name: keys, mountPath: /etc/bft/keys, readOnly: true}
            - {name: data, mountPath: /var/lib/bft}
      volumes:
        - name: cluster
          configMap:
            name: {{ include "bft.clusterConfigMap" . | quote }}
        - name: keys
          projected:
            defaultMode: 288 # This is 0440.
            sources:
              - secret:
                  name: {{ quote $orderer.keySecret }}
                  items:
                    - {key: identity.key, path: identity.key}
  volumeClaimTemplates: {{- include "bft.claim" $orderer.persistence | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-orderer-pods
  labels: {{- include "bft.labels" $component | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "bft.selector" $component | nindent 4 }}
  ports:
    - {name: metrics, port: 9464, targetPort: metrics}
{{- end }}
