{{- if .Values.serviceMonitor.enabled }}
{{- /* The alert rules take every target of a job whose name starts with "bft" for a witness of one cluster. */}}
{{- $jobs := dict "witness" "bft" }}
{{- if .Values.gateway.enabled }}
  {{- $_ := set $jobs "gateway" "gateway" }}
{{- end }}
{{- if (.Values.orderer).enabled }}
  {{- $_ := set $jobs "orderer" "orderer" }}
{{- end }}
{{- range $name, $job := $jobs }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $.Release.Name }}-{{ $name }}
  {{- $labels := include "bft.labels" (list $ $name) | fromYaml }}
  labels: {{- merge $labels $.Values.serviceMonitor.labels | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "bft.selector" (list $ $name) | nindent 6 }}
  endpoints:
    - port: metrics
      path: /metrics
      interval: {{ $.Values.serviceMonitor.interval }}
      relabelings:
        - action: replace
          targetLabel: job
          replacement: {{ $job }}/{{ $.Release.Namespace }}/{{ $.Release.Name }}
{{- end }}
{{- end }}
{{- if .Values.prometheusRule.enabled }}
{{- $groups := (.Files.Get "files/alerts.yml" | fromYaml).groups }}
{{- if not $groups }}
  {{- fail "files/alerts.yml has no rules. It is a symbolic link to deploy/alerts.yml; copy that file in its place." }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ quote .Release.Name }}
  {{- $labels := include "bft.labels" (list . "witness") | fromYaml }}
  labels: {{- merge $labels .Values.prometheusRule.labels | toYaml | nindent 4 }}
spec:
  groups: {{- toYaml $groups | nindent 4 }}
{{- end }}
