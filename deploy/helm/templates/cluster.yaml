{{- /* Loads the manifests of deploy/kubernetes, and applies the values to them. */}}
{{- $objects := include "quorate.load" (list . "base/record.yaml" "base/services.yaml" "base/members.yaml" "base/backup.yaml" "base/restore.yaml") | fromYaml }}
{{- $members := get $objects "StatefulSet/quorate" }}
{{- $pod := $members.spec.template.spec }}
{{- $service := get $objects "Service/quorate" }}
{{- $backup := get $objects "CronJob/quorate-backup" }}
{{- $backupPod := $backup.spec.jobTemplate.spec.template.spec }}
{{- $restorePod := (get $objects "CronJob/quorate-restore").spec.jobTemplate.spec.template.spec }}
{{- range list $pod $backupPod $restorePod }}{{ include "quorate.adjustPod" (list $ .) }}{{ end }}

{{- /* Members */}}
{{- $settings := include "quorate.settings" . }}
{{- $_ := set $objects "ConfigMap/quorate-settings" (dict "apiVersion" "v1" "kind" "ConfigMap" "metadata" (dict "name" "quorate-settings") "data" (fromYaml $settings)) }}
{{- $_ = set $members.spec.template.metadata "annotations" (dict "checksum/settings" (sha256sum $settings)) }}
{{- $_ = set $members.spec "replicas" .Values.replicas }}
{{- $_ = set (first $pod.containers) "resources" .Values.resources }}
{{- include "quorate.adjustClaim" (list (first $members.spec.volumeClaimTemplates).spec .Values.storage) }}
{{- $_ = set (first $service.spec.ports) "port" .Values.ports.etcd }}
{{- include "quorate.openPorts" (list . (first $pod.containers) $service (get $objects "Service/quorate-peers")) }}

{{- /* Backups */}}
{{- $saver := first $backupPod.containers }}
{{- $_ = set $backup.spec "schedule" .Values.backup.schedule }}
{{- if not .Values.backup.enabled }}{{ $_ = set $backup.spec "suspend" true }}{{ end }}
{{- $_ = set $saver "command" (append (initial $saver.command) (int .Values.backup.keep | toString)) }}
{{- range $saver.env }}{{ if eq .name "QUORATE_ENDPOINTS" }}{{ $_ = set . "value" (print "quorate:" $.Values.ports.etcd) }}{{ end }}{{ end }}
{{- $volume := get (include "quorate.load" (list . "lasting.yaml") | fromYaml) "PersistentVolumeClaim/quorate-backups" }}
{{- $_ = set $volume.metadata "annotations" (dict "helm.sh/resource-policy" "keep") }}
{{- include "quorate.adjustClaim" (list $volume.spec .Values.backup.storage) }}
{{- $_ = set $objects "PersistentVolumeClaim/quorate-backups" $volume }}

{{- if .Values.tls.enabled }}
  {{- include "quorate.patchPod" (list $pod (.Files.Get "manifests/tls/members.yaml" | fromYaml).spec.template.spec) }}
  {{- include "quorate.patchPod" (list $backupPod (.Files.Get "manifests/tls/backup.yaml" | fromYaml).spec.jobTemplate.spec.template.spec) }}
  {{- if .Values.tls.certManager }}
    {{- $certificates := include "quorate.load" (list . "tls/certificates.yaml") | fromYaml }}
    {{- $member := (get $certificates "Certificate/quorate-member").spec }}
    {{- $names := list }}
    {{- range $member.dnsNames }}{{ $names = append $names (regexReplaceAll "\\.quorate($|\\.svc)" . (print "." $.Release.Namespace "${1}")) }}{{ end }}
    {{- $_ = set $member "dnsNames" $names }}
    {{- /* ZooKeeper's key store holds the key and the certificate in one file. */}}
    {{- if .Values.ports.zookeeper }}{{ $_ = set $member "additionalOutputFormats" (list (dict "type" "CombinedPEM")) }}{{ end }}
    {{- $objects = merge $objects $certificates }}
  {{- end }}
{{- end }}

{{- range $objects }}
{{- $_ := set .metadata "namespace" $.Release.Namespace }}
{{- range .subjects }}{{ $_ := set . "namespace" $.Release.Namespace }}{{ end }}
---
{{ toYaml . }}
{{- end }}
