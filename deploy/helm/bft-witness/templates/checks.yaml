{{- /* This file renders nothing. It refuses the combinations of values that values.schema.json cannot describe. */}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$" .Release.Name) }}
  {{- fail "The release's name becomes a host name. Use at most 40 letters, digits and hyphens, with a letter first." }}
{{- end }}

{{- $listed := int (include "bft.listed" .) }}
{{- $size := int (include "bft.size" .) }}
{{- if not (or .Values.cluster.file .Values.cluster.configMap) }}
  {{- fail "Set cluster.configMap, or pass --set-file cluster.file=cluster.yaml." }}
{{- else if and .Values.cluster.file (lt $listed 4) }}
  {{- fail "cluster.file does not list at least 4 witnesses. Pass it with --set-file, after `bft check` accepts it." }}
{{- else if lt $size 4 }}
  {{- fail "cluster.size must be at least 4, or 0 to let the chart find it." }}
{{- else if and $listed (ne $listed $size) }}
  {{- fail (printf "cluster.size is %d, but cluster.file lists %d witnesses." $size $listed) }}
{{- else if gt (len .Values.witnesses) $size }}
  {{- fail (printf "This release has %d witnesses, but the cluster has only %d." (len .Values.witnesses) $size) }}
{{- end }}

{{- $secrets := list }}
{{- range .Values.witnesses }}
  {{- if has .keySecret $secrets }}
    {{- fail (printf "Two witnesses use the Secret %s. Never run two processes with one key." .keySecret) }}
  {{- end }}
  {{- $secrets = append $secrets .keySecret }}
  {{- if and .nodePort (eq $.Values.service.type "ClusterIP") }}
    {{- fail "A witness has a nodePort, so service.type must be NodePort or LoadBalancer." }}
  {{- end }}
{{- end }}

{{- $faults := int (include "bft.faults" .) }}
{{- if gt (int .Values.disruptionBudget.maxUnavailable) $faults }}
  {{- fail (printf "disruptionBudget.maxUnavailable may be at most %d in a cluster of %d witnesses." $faults $size) }}
{{- end }}

{{- if .Values.tiering.enabled }}
  {{- range list "bucket" "localBytes" }}
    {{- if not (get $.Values.tiering .) }}
      {{- fail (printf "Tiering needs tiering.%s." .) }}
    {{- end }}
  {{- end }}
  {{- with .Values.tiering }}
    {{- if and .credentialsSecret .roleArn }}
      {{- fail "Set either tiering.credentialsSecret or tiering.roleArn, and not both." }}
    {{- else if and .endpoint (not (or .credentialsSecret .roleArn $.Values.serviceAccountName)) }}
      {{- fail "With an endpoint, tiering needs tiering.credentialsSecret, tiering.roleArn or serviceAccountName." }}
    {{- end }}
  {{- end }}
{{- end }}

{{- with .Values.gateway }}
  {{- if and .enabled (not (or .topics .root .vhosts)) }}
    {{- fail "The gateway needs a topic. Set gateway.topics, gateway.root or gateway.vhosts." }}
  {{- else if and .enabled (ne (empty .tlsSecret) (empty .usersSecret)) }}
    {{- fail "Set both gateway.tlsSecret and gateway.usersSecret, or neither." }}
  {{- else if and .enabled (not .tlsSecret) (ne .service.type "ClusterIP") }}
    {{- fail "The gateway gets a Service only with gateway.tlsSecret and gateway.usersSecret." }}
  {{- end }}
  {{- $names := list }}
  {{- range .vhosts }}
    {{- if has .name $names }}
      {{- fail (printf "gateway.vhosts has the name %s twice." .name) }}
    {{- end }}
    {{- $names = append $names .name }}
  {{- end }}
{{- end }}

{{- if and (.Values.orderer).enabled .Values.gateway.enabled }}
  {{- if eq .Values.orderer.keySecret .Values.gateway.keySecret }}
    {{- fail "The orderer and the gateway use the same Secret. Give each a key of its own." }}
  {{- end }}
{{- end }}
