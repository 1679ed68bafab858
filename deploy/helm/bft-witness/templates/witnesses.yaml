{{- $component := list . "witness" }}
{{- $annotations := deepCopy .Values.podAnnotations }}
{{- if .Values.tiering.enabled }}
  {{- /* A witness applies these settings only when it starts. */}}
  {{- $place := pick .Values.tiering "bucket" "prefix" "endpoint" }}
  {{- $_ := set $annotations "checksum/tiering" (toJson $place | sha256sum) }}
{{- end }}
{{- $tiering := .Values.tiering.enabled | ternary .Values.tiering dict }}
{{- $readiness := deepCopy .Values.probes.readiness }}
{{- if semverCompare "<1.34.0-0" .Capabilities.KubeVersion.Version }}
  {{- /* These versions ignore minReadySeconds when they upgrade a Parallel StatefulSet, so the probe makes the pause. */}}
  {{- $delay := max (int .Values.minReadySeconds) (int $readiness.initialDelaySeconds) }}
  {{- $_ := set $readiness "initialDelaySeconds" $delay }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- include "bft.labels" $component | nindent 4 }}
spec:
  replicas: {{ len .Values.witnesses }}
  serviceName: {{ .Release.Name }}-pods
  # A witness becomes ready only when its peers answer, so they must all start together.
  podManagementPolicy: Parallel
  minReadySeconds: {{ int .Values.minReadySeconds }}
  updateStrategy:
    {{- if .Values.dataLost }}
    # One witness is already out, so restarting another could cost the quorum.
    type: OnDelete
    {{- else }}
    type: RollingUpdate
    {{- end }}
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
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      affinity:
        podAntiAffinity:
          {{- $selector := dict "matchLabels" (include "bft.selector" $component | fromYaml) }}
          {{- $term := dict "topologyKey" .Values.antiAffinity.topologyKey "labelSelector" $selector }}
          {{- if eq .Values.antiAffinity.mode "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: {{- toYaml (list $term) | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {{- toYaml $term | nindent 16 }}
          {{- end }}
      containers:
        - name: witness
          {{- include "bft.container" . | nindent 10 }}
          {{- include "bft.readiness" $readiness | nindent 10 }}
          args:
            - node
            - --cluster=/etc/bft/cluster/cluster.yaml
            - --reload-on-change
            - --key=/etc/bft/keys/$(POD_NAME)
            - --key-permissions=relaxed
            # The volume's top folder belongs to root, and may contain lost+found.
            - --data=/var/lib/bft/data
            - --listen={{ include "bft.listenHost" . }}:7400
            - --metrics={{ include "bft.listenHost" . }}:9464
            - --log-format={{ .Values.log.format }}
            - --log-level={{ .Values.log.level }}
            {{- if .Values.dataLost }}
            - --data-lost
            {{- end }}
            {{- if .Values.tiering.enabled }}
            - --tiering=/etc/bft/tiering/$(POD_NAME).yaml
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            {{- with $tiering.roleArn }}
            - {name: AWS_ROLE_ARN, value: {{ quote . }}}
            - {name: AWS_WEB_IDENTITY_TOKEN_FILE, value: /etc/bft/store-token/token}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: witness, containerPort: 7400}
            - {name: metrics, containerPort: 9464}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          # The kubelet never updates a file that is mounted with subPath, so whole folders are mounted.
          volumeMounts:
            - {name: cluster, mountPath: /etc/bft/cluster, readOnly: true}
            - {name: keys, mountPath: /etc/bft/keys, readOnly: true}
            {{- if .Values.tiering.enabled }}
            - {name: tiering, mountPath: /etc/bft/tiering, readOnly: true}
            {{- end }}
            {{- if $tiering.credentialsSecret }}
            - {name: store-credentials, mountPath: /etc/bft/store-credentials, readOnly: true}
            {{- end }}
            {{- if $tiering.roleArn }}
            - {name: store-token, mountPath: /etc/bft/store-token, readOnly: true}
            {{- end }}
            {{- if $tiering.caConfigMap }}
            - {name: store-ca, mountPath: /etc/bft/store-ca, readOnly: true}
            {{- end }}
            - {name: data, mountPath: /var/lib/bft}
      volumes:
        - name: cluster
          configMap:
            name: {{ include "bft.clusterConfigMap" . | quote }}
        # All pods of a StatefulSet have the same volumes, so each finds its keys under its own name.
        - name: keys
          projected:
            defaultMode: 288 # This is 0440.
            sources:
              {{- range $index, $witness := .Values.witnesses }}
              - secret:
                  name: {{ quote $witness.keySecret }}
                  items:
                    {{- range list "witness.key" "tls.key" "tls.pem" }}
                    - {key: {{ . }}, path: {{ $.Release.Name }}-{{ $index }}/{{ . }}}
                    {{- end }}
              # The Secret has this key only while the witness's key is being replaced.
              - secret:
                  name: {{ quote $witness.keySecret }}
                  optional: true
                  items:
                    - {key: witness.key.next, path: {{ $.Release.Name }}-{{ $index }}/witness.key.next}
              {{- end }}
        {{- if .Values.tiering.enabled }}
        - name: tiering
          configMap:
            name: {{ .Release.Name }}-tiering
        {{- end }}
        {{- with $tiering.credentialsSecret }}
        # The kubelet updates the files of a Secret, but never a variable.
        - name: store-credentials
          projected:
            defaultMode: 288
            sources:
              - secret:
                  name: {{ quote . }}
                  items:
                    - {key: AWS_ACCESS_KEY_ID, path: AWS_ACCESS_KEY_ID}
                    - {key: AWS_SECRET_ACCESS_KEY, path: AWS_SECRET_ACCESS_KEY}
              - secret:
                  name: {{ quote . }}
                  optional: true
                  items:
                    - {key: AWS_SESSION_TOKEN, path: AWS_SESSION_TOKEN}
        {{- end }}
        {{- if $tiering.roleArn }}
        - name: store-token
          projected:
            defaultMode: 288
            sources:
              - serviceAccountToken: {audience: sts.amazonaws.com, expirationSeconds: 3600, path: token}
        {{- end }}
        {{- with $tiering.caConfigMap }}
        - name: store-ca
          configMap:
            name: {{ quote . }}
        {{- end }}
  volumeClaimTemplates: {{- include "bft.claim" .Values.persistence | nindent 4 }}
