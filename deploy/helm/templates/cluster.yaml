{{- /*
Loads the manifests of deploy/kubernetes, and applies the values to them. `helm upgrade --reuse-values` uses the previous chart's defaults, so
newer values may be absent. The form (.Values.a).b tolerates that.
*/}}
{{- $name := include "quorate.name" . }}
{{- $objects := include "quorate.load" (list . "base/record.yaml" "base/services.yaml" "base/members.yaml" "base/backup.yaml" "base/restore.yaml") | fromYaml }}
{{- $members := get $objects "StatefulSet/quorate" }}
{{- $pod := $members.spec.template.spec }}
{{- $service := get $objects "Service/quorate" }}
{{- $backup := get $objects "CronJob/quorate-backup" }}
{{- $backupPod := $backup.spec.jobTemplate.spec.template.spec }}
{{- $restore := (get $objects "CronJob/quorate-restore").spec.jobTemplate.spec.template }}

{{- /*
The pods refuse to found an open cluster that nobody has declared open. This check reports that before anything is installed. It skips each
sign of an existing cluster: an upgrade, volume snapshots, a move, and the volumes that `helm uninstall` has left.
*/}}
{{- $undeclared := not (or .Values.tls.enabled .Values.insecure) }}
{{- if and $undeclared .Release.IsInstall (not .Values.recoverCluster) (not .Values.adoptCluster) }}
  {{- if not (lookup "v1" "PersistentVolumeClaim" .Release.Namespace (print "data-" $name "-0")) }}
    {{- fail "anyone who reaches this cluster could change it. For a secure cluster, set tls.enabled=true. For an open one, set insecure=true" }}
  {{- end }}
{{- end }}

{{- /* Members */}}
{{- $settings := include "quorate.settings" . }}
{{- $_ := set $objects "ConfigMap/quorate-settings" (dict "apiVersion" "v1" "kind" "ConfigMap" "metadata" (dict "name" (print $name "-settings")) "data" (fromYaml $settings)) }}
{{- $_ = set $members.spec "replicas" .Values.replicas }}
{{- $_ = set (first $pod.containers) "name" "quorate" }}
{{- $_ = set (first $pod.containers) "resources" .Values.resources }}
{{- include "quorate.adjustClaim" (list (first $members.spec.volumeClaimTemplates).spec .Values.storage) }}
{{- $_ = set (first $service.spec.ports) "port" .Values.ports.etcd }}
{{- include "quorate.openPorts" (list . (first $pod.containers) $service (get $objects "Service/quorate-peers")) }}
{{- with .Values.service }}
  {{- range $field, $value := omit . "annotations" "labels" }}{{ if $value }}{{ $_ = set $service.spec $field $value }}{{ end }}{{ end }}
  {{- include "quorate.addEntries" (list $service.metadata "annotations" .annotations) }}
  {{- include "quorate.addEntries" (list $service.metadata "labels" .labels) }}
{{- end }}

{{- /* Service account */}}
{{- $account := (get $objects "ServiceAccount/quorate").metadata }}
{{- $_ = set $account "name" ((.Values.serviceAccount).name | default $name) }}
{{- include "quorate.addEntries" (list $account "annotations" (.Values.serviceAccount).annotations) }}
{{- range list $pod $restore.spec }}{{ $_ = set . "serviceAccountName" $account.name }}{{ end }}
{{- $_ = set (get $objects "RoleBinding/quorate") "subjects" (list (dict "kind" "ServiceAccount" "name" $account.name "namespace" .Release.Namespace)) }}
{{- if not (dig "create" true (.Values.serviceAccount | default dict)) }}{{ $_ = unset $objects "ServiceAccount/quorate" }}{{ end }}

{{- /* Backups */}}
{{- $saver := first $backupPod.containers }}
{{- $_ = set $backup.spec "schedule" .Values.backup.schedule }}
{{- if .Values.backup.suspend }}{{ $_ = set $backup.spec "suspend" true }}{{ end }}
{{- $_ = set $saver "command" (append (initial $saver.command) (int .Values.backup.keep | toString)) }}
{{- range $saver.env }}{{ if eq .name "QUORATE_ENDPOINTS" }}{{ $_ = set . "value" (print $name ":" $.Values.ports.etcd) }}{{ end }}{{ end }}
{{- $volume := get (include "quorate.load" (list . "lasting.yaml") | fromYaml) "PersistentVolumeClaim/quorate-backups" }}
{{- $_ = set $volume.metadata "annotations" (dict "helm.sh/resource-policy" "keep") }}
{{- include "quorate.adjustClaim" (list $volume.spec .Values.backup.storage) }}
{{- if not .Values.backup.enabled }}
  {{- $objects = omit $objects "CronJob/quorate-backup" "CronJob/quorate-restore" }}
{{- else if $claim := .Values.backup.storage.existingClaim }}
  {{- range concat $backupPod.volumes $restore.spec.volumes }}
    {{- if eq .name "backups" }}{{ $_ = set .persistentVolumeClaim "claimName" $claim }}{{ end }}
  {{- end }}
{{- else }}
  {{- $_ = set $objects "PersistentVolumeClaim/quorate-backups" $volume }}
{{- end }}

{{- if .Values.tls.enabled }}
  {{- $patches := include "quorate.load" (list . "tls/members.yaml" "tls/backup.yaml") | fromYaml }}
  {{- include "quorate.patchPod" (list $pod (get $patches "StatefulSet/quorate").spec.template.spec) }}
  {{- include "quorate.patchPod" (list $backupPod (get $patches "CronJob/quorate-backup").spec.jobTemplate.spec.template.spec) }}
  {{- if .Values.tls.certManager }}
    {{- $certificates := include "quorate.load" (list . "tls/certificates.yaml") | fromYaml }}
    {{- $member := (get $certificates "Certificate/quorate-member").spec }}
    {{- $names := list }}
    {{- range $member.dnsNames }}{{ $names = append $names (regexReplaceAll "\\.quorate($|\\.svc)" . (print "." $.Release.Namespace "${1}")) }}{{ end }}
    {{- $_ = set $member "dnsNames" (concat $names (.Values.tls.extraDnsNames | default list)) }}
    {{- /* ZooKeeper's key store holds the key and the certificate in one file. */}}
    {{- if .Values.ports.zookeeper }}{{ $_ = set $member "additionalOutputFormats" (list (dict "type" "CombinedPEM")) }}{{ end }}
    {{- $objects = merge $objects $certificates }}
  {{- end }}
{{- end }}

{{- /*
If the members serve ZooKeeper, Consul with ACLs or a space with its own CA, a backup needs root, unless the cluster is declared open. Without
TLS the job has no certificate of root, so it shares a secret with the members. Spaces are not in the values, so every such release gets one.
*/}}
{{- if and $undeclared .Values.backup.enabled }}
  {{- $secretName := print $name "-backup-secret" }}
  {{- $secret := dig "data" "secret" (randAlphaNum 32 | b64enc) (lookup "v1" "Secret" .Release.Namespace $secretName | default dict) }}
  {{- $_ = set $objects "Secret/quorate-backup-secret" (dict "apiVersion" "v1" "kind" "Secret" "metadata" (dict "name" $secretName) "data" (dict "secret" $secret)) }}
  {{- $container := dict "env" (list (dict "name" "QUORATE_BACKUP_SECRET_FILE" "value" "/backup-secret/secret"))
                         "volumeMounts" (list (dict "name" "backup-secret" "mountPath" "/backup-secret" "readOnly" true)) }}
  {{- $patch := dict "containers" (list $container) "volumes" (list (dict "name" "backup-secret" "secret" (dict "secretName" $secretName))) }}
  {{- range list $pod $backupPod }}{{ include "quorate.patchPod" (list . $patch) }}{{ end }}
{{- end }}

{{- /* Pod values. The jobs do not inherit the members' anti-affinity, which could exclude them from every node. */}}
{{- $inherited := pick .Values "image" "podLabels" "podAnnotations" "nodeSelector" "tolerations" "priorityClassName" "podSecurityContext" "securityContext" }}
{{- $_ = set $inherited "affinity" (pick (.Values.affinity | default dict) "nodeAffinity") }}
{{- include "quorate.adjustPod" (list . $members.spec.template .Values) }}
{{- include "quorate.adjustPod" (list . $backup.spec.jobTemplate.spec.template $inherited .Values.backup.pod) }}
{{- with .Values.backup.program }}{{ include "quorate.append" (list $saver "command" (prepend . "--")) }}{{ end }}
{{- /* The restore job reads the members' settings, which may name mounted files or $(POD_IP). */}}
{{- range (first $pod.containers).env }}
  {{- if and $.Values.extraEnv (eq .name "POD_IP") }}{{ include "quorate.append" (list (first $restore.spec.containers) "env" (list .)) }}{{ end }}
{{- end }}
{{- $configuration := pick .Values "extraEnv" "extraEnvFrom" "extraVolumes" "extraVolumeMounts" }}
{{- include "quorate.adjustPod" (list . $restore $inherited $configuration (.Values.restore).pod) }}
{{- include "quorate.checkMemory" (list (first $pod.containers) (fromYaml $settings)) }}
{{- include "quorate.inlineSettings" (list (first $pod.containers) (print $name "-settings") (fromYaml $settings)) }}

{{- range $objects }}{{ include "quorate.document" (list $ .) }}{{ end }}
