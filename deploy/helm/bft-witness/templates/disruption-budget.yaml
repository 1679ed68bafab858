{{- if .Values.disruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- include "bft.labels" (list . "witness") | nindent 4 }}
spec:
  maxUnavailable: {{ include "bft.maxUnavailable" . }}
  {{- if semverCompare ">=1.27.0-0" .Capabilities.KubeVersion.Version }}
  # A witness that is not ready already counts as out. Without this, it could block the drain of its node for good.
  unhealthyPodEvictionPolicy: AlwaysAllow
  {{- end }}
  selector:
    matchLabels: {{- include "bft.selector" (list . "witness") | nindent 6 }}
{{- end }}
