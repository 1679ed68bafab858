{{- $component := list . "witness" }}
# The StatefulSet needs this Service, and Prometheus finds the witnesses through it.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-pods
  labels: {{- include "bft.labels" $component | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "bft.selector" $component | nindent 4 }}
  ports:
    - {name: witness, port: 7400, targetPort: witness, appProtocol: tcp}
    - {name: metrics, port: 9464, targetPort: metrics}
{{- $service := .Values.service }}
{{- range $index, $witness := .Values.witnesses }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-{{ $index }}
  labels: {{- include "bft.labels" $component | nindent 4 }}
  {{- with merge (dict) ($witness.serviceAnnotations | default dict) $service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $service.type }}
  # A witness becomes ready only after it has talked to its peers. One that has lost data still serves readers.
  publishNotReadyAddresses: true
  {{- if ne $service.type "ClusterIP" }}
  externalTrafficPolicy: {{ $service.externalTrafficPolicy }}
  {{- end }}
  {{- if and (eq $service.type "LoadBalancer") $service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{- toYaml $service.loadBalancerSourceRanges | nindent 4 }}
  {{- end }}
  selector:
    {{- include "bft.selector" $component | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $.Release.Name }}-{{ $index }}
  ports:
    - name: witness
      port: {{ int $service.port }}
      targetPort: witness
      # Callers pin the witness's TLS key, so a mesh or a load balancer must pass the bytes through.
      appProtocol: tcp
      {{- with $witness.nodePort }}
      nodePort: {{ int . }}
      {{- end }}
{{- end }}
