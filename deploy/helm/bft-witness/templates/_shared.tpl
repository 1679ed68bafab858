{{/* The labels that select one component's pods. The argument is a list of the root context and the component. */}}
{{- define "bft.selector" -}}
app.kubernetes.io/name: bft
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "bft.labels" -}}
{{ include "bft.selector" . }}
app.kubernetes.io/managed-by: {{ (first .).Release.Service }}
helm.sh/chart: {{ printf "%s-%s" (first .).Chart.Name (first .).Chart.Version | replace "+" "_" }}
{{- end }}

{{/* The number of witnesses in cluster.file, or 0. Bft ignores the letter case of settings. */}}
{{- define "bft.listed" -}}
{{- $count := 0 }}
{{- range $name, $value := fromYaml .Values.cluster.file }}
{{- if and (eq (lower $name) "witnesses") (kindIs "slice" $value) }}{{ $count = len $value }}{{ end }}
{{- end }}
{{- $count }}
{{- end }}

{{/* n. A guess is never too high, so that the disruption budget errs on the safe side. */}}
{{- define "bft.size" -}}
{{ int .Values.cluster.size | default (int (include "bft.listed" .)) | default (max 4 (len .Values.witnesses)) }}
{{- end }}

{{/* f, from n >= 3f + 1. */}}
{{- define "bft.faults" -}}
{{ div (sub (include "bft.size" .) 1) 3 }}
{{- end }}

{{- define "bft.maxUnavailable" -}}
{{- $wanted := toString .Values.disruptionBudget.maxUnavailable }}
{{- min (len .Values.witnesses) (eq $wanted "auto" | ternary (include "bft.faults" .) $wanted) }}
{{- end }}

{{- define "bft.listenHost" -}}
{{ eq .Values.listenAddress "::" | ternary "[::]" .Values.listenAddress }}
{{- end }}

{{- define "bft.clusterConfigMap" -}}
{{ empty .Values.cluster.file | ternary .Values.cluster.configMap (printf "%s-cluster-file" .Release.Name) }}
{{- end }}

{{/* The pod settings that all components share. */}}
{{- define "bft.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
terminationGracePeriodSeconds: 30
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* The container settings that all components share. */}}
{{- define "bft.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
command: [bft]
# `kubectl describe pod` then shows why a start failed.
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
startupProbe:
  httpGet: {path: /healthz, port: metrics}
  {{- toYaml .Values.probes.startup | nindent 2 }}
livenessProbe:
  httpGet: {path: /healthz, port: metrics}
  {{- toYaml .Values.probes.liveness | nindent 2 }}
{{- end }}

{{/* The argument is the probe's settings. */}}
{{- define "bft.readiness" -}}
readinessProbe:
  httpGet: {path: /readyz, port: metrics}
  {{- toYaml . | nindent 2 }}
{{- end }}

{{/* The argument is a persistence block of the values. */}}
{{- define "bft.claim" -}}
- metadata:
    name: data
  spec:
    accessModes: [{{ .accessMode }}]
    {{- with .storageClass }}
    storageClassName: {{ quote . }}
    {{- end }}
    resources:
      requests:
        storage: {{ quote .size }}
{{- end }}
