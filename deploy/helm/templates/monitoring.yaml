{{- define "quorate.podMonitor" }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "quorate.name" . | quote }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ include "quorate.name" . | quote }}
  podMetricsEndpoints:
    - port: metrics
      {{- if not (include "quorate.name" . | contains "quorate") }}
      relabelings:  # The alerts match only jobs whose name contains "quorate".
        - {action: replace, targetLabel: job, replacement: "{{ .Release.Namespace }}/quorate/{{ include "quorate.name" . }}"}
      {{- end }}
{{- end }}

{{- define "quorate.rules" }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "quorate.name" . | quote }}
  labels: {{ toJson .Values.monitoring.labels }}
spec: {{ .Files.Get "monitoring/rules.yml" | fromYaml | toJson }}
{{- end }}

{{- define "quorate.dashboard" }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "quorate.name" . }}-dashboard
  labels: {grafana_dashboard: "1"}
data:
  quorate.json: {{ .Files.Get "monitoring/dashboard.json" | toJson }}
{{- end }}

{{- range list "podMonitor" "rules" "dashboard" }}
  {{- if get $.Values.monitoring . }}{{ include "quorate.document" (list $ (include (print "quorate." .) $ | fromYaml)) }}{{ end }}
{{- end }}
