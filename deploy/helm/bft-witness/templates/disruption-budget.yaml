{{- if .Values.disruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- include "bft.labels" (list . "witness") | nindent 4 }}
spec:
  maxUnavailable: {{ include "bft.maxUnavailable" . }}
  selector:
    matchLabels: {{- include "bft.selector" (list . "witness") | nindent 6 }}
{{- end }}
