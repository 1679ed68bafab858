{{- if .Values.cluster.file }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "bft.clusterConfigMap" . }}
  labels: {{- include "bft.labels" (list . "witness") | nindent 4 }}
data:
  cluster.yaml: {{ toJson .Values.cluster.file }}
{{- end }}
{{- if .Values.tiering.enabled }}
{{- $tiering := .Values.tiering }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-tiering
  labels: {{- include "bft.labels" (list . "witness") | nindent 4 }}
data:
  {{- range $index, $_ := .Values.witnesses }}
  {{- $pod := printf "%s-%d" $.Release.Name $index }}
  {{ $pod }}.yaml: |
    bucket: {{ quote $tiering.bucket }}
    prefix: {{ list (trimAll "/" $tiering.prefix) $pod | compact | join "/" | quote }}
    region: {{ quote $tiering.region }}
    localBytes: {{ quote $tiering.localBytes }}
    {{- with $tiering.endpoint }}
    endpoint: {{ quote . }}
    {{- end }}
    {{- if $tiering.credentialsSecret }}
    credentialsDirectory: ../store-credentials
    {{- end }}
    {{- if $tiering.caConfigMap }}
    caFile: ../store-ca/ca.crt
    {{- end }}
    {{- if kindIs "bool" $tiering.pathStyle }}
    pathStyle: {{ $tiering.pathStyle }}
    {{- end }}
  {{- end }}
{{- end }}
