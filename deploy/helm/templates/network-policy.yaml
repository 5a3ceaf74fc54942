{{- define "quorate.networkPolicy" }}
{{- $name := include "quorate.name" . }}
{{- $members := dict "matchLabels" (dict "app.kubernetes.io/name" $name) | toJson }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ quote $name }}
spec:
  podSelector: {{ $members }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: {{ $members }}
    - from:
        - podSelector: {matchLabels: {app.kubernetes.io/name: {{ $name }}-backup}}
        {{- range .Values.networkPolicy.clients }}
        - {{ toJson . }}
        {{- else }}
        - podSelector: {}
        {{- end }}
      ports:
        - {port: 2379, protocol: TCP}
        {{- if .Values.ports.zookeeper }}
        - {port: 2181, protocol: TCP}
        {{- end }}
        {{- if .Values.ports.consul }}
        - {port: 8500, protocol: TCP}
        {{- end }}
        {{- if .Values.ports.dns }}
        - {port: 8600, protocol: TCP}
        - {port: 8600, protocol: UDP}
        {{- end }}
    - from: {{ .Values.networkPolicy.metrics | default (list (dict "namespaceSelector" dict)) | toJson }}
      ports:
        - {port: 2381, protocol: TCP}
    {{- range .Values.networkPolicy.extraIngress }}
    - {{ toJson . }}
    {{- end }}
{{- end }}

{{- if (.Values.networkPolicy).enabled }}{{ include "quorate.document" (list . (include "quorate.networkPolicy" . | fromYaml)) }}{{ end }}
