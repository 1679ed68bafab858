{{- $component := list . "witness" }}
{{- $annotations := deepCopy .Values.podAnnotations }}
{{- if .Values.tiering.enabled }}
  {{- /* A witness reads the tiering file only when it starts. */}}
  {{- $_ := set $annotations "checksum/tiering" (toJson .Values.tiering | sha256sum) }}
{{- end }}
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
            {{- if .Values.tiering.enabled }}
            {{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" "AWS_SESSION_TOKEN" }}
            - name: {{ . }}
              valueFrom:
                secretKeyRef:
                  name: {{ quote $.Values.tiering.credentialsSecret }}
                  key: {{ . }}
                  optional: {{ eq . "AWS_SESSION_TOKEN" }}
            {{- end }}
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
  volumeClaimTemplates: {{- include "bft.claim" .Values.persistence | nindent 4 }}
