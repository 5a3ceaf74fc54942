{{/* Takes a Kubernetes quantity or one of Quorate's sizes, and returns the number of bytes. */}}
{{- define "quorate.bytes" -}}
{{- $text := toString . | trim }}
{{- $number := regexFind `^\+?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?` $text }}
{{- $units := dict "n" 1e-9 "u" 1e-6 "m" 1e-3 "" 1 "k" 1e3 "K" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18
                   "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 "Ei" 0x1p60 }}
{{- $unit := trimPrefix $number $text | trim | trimSuffix "B" | get $units }}
{{- if not (and $number $unit) }}{{ fail (printf "%q is not a memory size such as 512Mi" $text) }}{{ end }}
{{- mulf $number $unit }}
{{- end }}

{{/* Takes (list CONTAINER SETTINGS), and fails if the server would refuse the effective --memory's spelling, or if it exceeds the limit. */}}
{{- define "quorate.checkMemory" -}}
{{- $container := index . 0 }}
{{- $memory := (index . 1).QUORATE_MEMORY }}
{{- range $container.env }}{{ if eq .name "QUORATE_MEMORY" }}{{ $memory = .value }}{{ end }}{{ end }}
{{- $previous := "" }}
{{- range $container.command }}
  {{- if or (eq $previous "--memory") (hasPrefix "--memory=" .) }}{{ $memory = trimPrefix "--memory=" . }}{{ end }}
  {{- $previous = . }}
{{- end }}
{{- /* Only the kubelet knows the result of valueFrom or $(VARIABLE). */}}
{{- if and $memory (not (contains "$(" (toString $memory))) }}
  {{- if not (regexMatch `^[\d.]+\s*([kKMGT]?B|[KMGT]iB?)?$` (trim $memory)) }}
    {{- fail (printf "--memory %q is not a memory size such as 512MiB or 2GB" $memory) }}
  {{- end }}
  {{- $limit := (($container.resources).limits).memory | default 0 }}
  {{- $limitBytes := include "quorate.bytes" $limit | float64 }}
  {{- if and $limitBytes (gt (include "quorate.bytes" $memory | float64) $limitBytes) }}
    {{- fail (printf "--memory %s exceeds the pod's limit of %v: lower settings.memory or raise resources.limits.memory" $memory $limit) }}
  {{- end }}
{{- end }}
{{- end }}
