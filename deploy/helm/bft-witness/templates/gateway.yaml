{{- if .Values.gateway.enabled }}
{{- $gateway := .Values.gateway }}
{{- $component := list . "gateway" }}
{{- $host := empty $gateway.tlsSecret | ternary "127.0.0.1" (include "bft.listenHost" .) }}
{{- $annotations := deepCopy .Values.podAnnotations }}
{{- with .Values.cluster.file }}
  {{- /* A gateway applies some settings of cluster.yaml, such as perKeyMax, only when it starts. */}}
  {{- $_ := set $annotations "checksum/cluster" (sha256sum .) }}
{{- end }}
# A StatefulSet never runs two gateways with one key and journal, as a Deployment could. It stops the old pod
# before it starts the new one, so the two never take the AMQP queues from each other.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}-gateway
  labels: {{- include "bft.labels" $component | nindent 4 }}
spec:
  {{- if $gateway.standby }}
  replicas: 2
  # The standby is never ready, so a rolling update and `helm --wait` would wait for it for ever.
  updateStrategy:
    type: OnDelete
  {{- else }}
  replicas: 1
  # Without a type, Kubernetes stores a setting that would forbid the change to a standby.
  updateStrategy:
    type: RollingUpdate
  {{- end }}
  serviceName: {{ .Release.Name }}-gateway-pods
  # With the default policy, an upgrade would not replace a gateway that is not ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "bft.selector" $component | nindent 6 }}
  template:
    metadata:
      labels: {{- include "bft.selector" $component | nindent 8 }}
      {{- with $annotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "bft.pod" . | nindent 6 }}
      {{- if $gateway.standby }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "bft.selector" $component | nindent 14 }}
      {{- end }}
      containers:
        - name: gateway
          {{- include "bft.container" . | nindent 10 }}
          {{- include "bft.readiness" .Values.probes.readiness | nindent 10 }}
          args:
            - gateway
            - --cluster=/etc/bft/cluster/cluster.yaml
            - --identity=/etc/bft/keys/identity.key
            - --key-permissions=relaxed
            - --data=/var/lib/bft/data
            {{- if $gateway.standby }}
            - --standby
            {{- end }}
            - --mqtt={{ $host }}:1883
            - --http={{ $host }}:8080
            {{- if $gateway.vhosts }}
            - --amqp={{ $host }}:5672
            {{- end }}
            {{- range $gateway.vhosts }}
            - {{ printf "--vhost=%s=%s%s" .name .topic (empty .shared | ternary "" ",shared") | quote }}
            {{- end }}
            - --metrics={{ include "bft.listenHost" . }}:9464
            - --log-format={{ .Values.log.format }}
            - --log-level={{ .Values.log.level }}
            {{- range $gateway.topics }}
            - {{ printf "--topic=%s" . | quote }}
            {{- end }}
            {{- with $gateway.root }}
            - {{ printf "--root=%s" . | quote }}
            {{- end }}
            {{- range $gateway.allowOrigins }}
            - {{ printf "--allow-origin=%s" . | quote }}
            {{- end }}
            {{- if $gateway.tlsSecret }}
            - --tls-cert=/etc/bft/keys/tls.crt
            - --tls-key=/etc/bft/keys/tls.key
            - --users=/etc/bft/keys/users.yaml
            {{- else if $gateway.allowAnyLocalUser }}
            - --allow-any-local-user
            {{- end }}
            {{- range $gateway.extraArgs }}
            - {{ quote . }}
            {{- end }}
          {{- with $gateway.extraEnv }}
          env: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - {name: mqtt, containerPort: 1883}
            - {name: http, containerPort: 8080}
            {{- if $gateway.vhosts }}
            - {name: amqp, containerPort: 5672}
            {{- end }}
            - {name: metrics, containerPort: 9464}
          resources: {{- toYaml $gateway.resources | nindent 12 }}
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
                  name: {{ quote $gateway.keySecret }}
                  items:
                    - {key: identity.key, path: identity.key}
              {{- if $gateway.tlsSecret }}
              - secret:
                  name: {{ quote $gateway.tlsSecret }}
                  items:
                    - {key: tls.crt, path: tls.crt}
                    - {key: tls.key, path: tls.key}
              - secret:
                  name: {{ quote $gateway.usersSecret }}
                  items:
                    - {key: users.yaml, path: users.yaml}
              {{- end }}
  volumeClaimTemplates: {{- include "bft.claim" $gateway.persistence | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-gateway-pods
  labels: {{- include "bft.labels" $component | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "bft.selector" $component | nindent 4 }}
  ports:
    - {name: metrics, port: 9464, targetPort: metrics}
{{- if $gateway.tlsSecret }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-gateway
  labels: {{- include "bft.labels" $component | nindent 4 }}
  {{- with $gateway.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $gateway.service.type }}
  {{- if not $gateway.standby }}
  # There is no other gateway to turn to, and without a quorum this one still serves readers and explains errors.
  publishNotReadyAddresses: true
  {{- end }}
  selector: {{- include "bft.selector" $component | nindent 4 }}
  ports:
    - {name: mqtt, port: {{ int $gateway.service.mqttPort }}, targetPort: mqtt, appProtocol: tcp}
    - {name: http, port: {{ int $gateway.service.httpPort }}, targetPort: http, appProtocol: tcp}
    {{- if $gateway.vhosts }}
    - {name: amqp, port: {{ $gateway.service.amqpPort | default 5671 | int }}, targetPort: amqp, appProtocol: tcp}
    {{- end }}
{{- end }}
{{- end }}
