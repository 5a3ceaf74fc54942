{{/*
Returns the prefix of every object's name, which is also the label app.kubernetes.io/name. Existing releases select their pods by that label
alone, and a StatefulSet's selector is immutable. So the label must differ between the releases in a namespace.
*/}}
{{- define "quorate.name" -}}
{{- $name := .Values.fullnameOverride | default .Values.nameOverride | default "quorate" }}
{{- if regexMatch "-(backup|restore|peers)$" $name }}{{ fail (print "the name " $name " could belong to another release's job or Service") }}{{ end }}
{{- $name }}
{{- end }}

{{/* Takes (list $ METADATA), and adds the standard and common labels and annotations. Existing entries take precedence. */}}
{{- define "quorate.label" -}}
{{- $root := index . 0 }}
{{- $metadata := index . 1 }}
{{- $standard := dict "app.kubernetes.io/name" (include "quorate.name" $root) "app.kubernetes.io/instance" $root.Release.Name
                      "app.kubernetes.io/version" $root.Chart.AppVersion "app.kubernetes.io/managed-by" $root.Release.Service
                      "helm.sh/chart" (print $root.Chart.Name "-" $root.Chart.Version | replace "+" "_") }}
{{- include "quorate.addEntries" (list $metadata "labels" $root.Values.commonLabels $standard) }}
{{- include "quorate.addEntries" (list $metadata "annotations" $root.Values.commonAnnotations) }}
{{- end }}

{{/* Takes (list $ OBJECT), and returns the object as a YAML document with the release's namespace and labels. */}}
{{- define "quorate.document" -}}
{{- $object := index . 1 }}
{{- $_ := set $object.metadata "namespace" (first .).Release.Namespace }}
{{- include "quorate.label" (list (first .) $object.metadata) }}
---
{{ toYaml $object }}
{{- end }}

{{/*
Takes (list $ FILE...), and returns the objects in those manifests as a YAML map from "KIND/NAME" to the object. The keys have the manifests'
names. The objects, and the references between them, are renamed after quorate.name.
*/}}
{{- define "quorate.load" -}}
{{- $root := first . }}
{{- $name := include "quorate.name" $root }}
{{- $objects := dict }}
{{- range $file := rest . }}
  {{- range $root.Files.Get (print "manifests/" $file) | required (print "the chart lacks manifests/" $file) | splitList "\n---\n" }}
    {{- $object := fromYaml . }}
    {{- $renamed := regexReplaceAll `("|"data-)quorate\b` (toJson $object) (print "${1}" $name)
                    | replace ".quorate-peers." (print "." $name "-peers.")
                    | replace (printf `"command":[%q` $name) `"command":["quorate"` }}
    {{- $_ := set $objects (print $object.kind "/" $object.metadata.name) (fromJson $renamed) }}
  {{- end }}
{{- end }}
{{- toYaml $objects }}
{{- end }}

{{/* Takes (list MAP KEY ITEMS), and appends ITEMS to the list under KEY. */}}
{{- define "quorate.append" -}}
{{- if index . 2 }}{{ $_ := set (index . 0) (index . 1) (concat (get (index . 0) (index . 1) | default list) (index . 2)) }}{{ end }}
{{- end }}

{{/* Takes (list MAP KEY SOURCE...), and adds the entries that the map under KEY lacks. */}}
{{- define "quorate.addEntries" -}}
{{- $entries := get (index . 0) (index . 1) | default dict }}
{{- range slice . 2 | compact }}{{ $entries = merge dict $entries . }}{{ end }}
{{- if $entries }}{{ $_ := set (index . 0) (index . 1) $entries }}{{ end }}
{{- end }}

{{/* Takes (list MAP KEY FIELDS), and replaces those fields of the map under KEY. A null removes a field. */}}
{{- define "quorate.override" -}}
{{- $fields := get (index . 0) (index . 1) | default dict }}
{{- range $name, $value := index . 2 }}
  {{- if kindIs "invalid" $value }}{{ $_ := unset $fields $name }}{{ else }}{{ $_ := set $fields $name $value }}{{ end }}
{{- end }}
{{- if $fields }}{{ $_ := set (index . 0) (index . 1) $fields }}{{ end }}
{{- end }}

{{/* Takes (list $ IMAGE_VALUES), and returns the image's reference. */}}
{{- define "quorate.image" -}}
{{- $root := index . 0 }}
{{- $image := index . 1 }}
{{- $registry := ($root.Values.global).imageRegistry | default $image.registry }}
{{- $namesRegistry := regexMatch "^(localhost|[^/]*[.:][^/]*)/" $image.repository }}
{{- if and $registry (not $namesRegistry) }}{{ $registry }}/{{ end }}
{{- $image.repository }}
{{- with $image.digest }}@{{ . }}{{ else }}:{{ $image.tag | default $root.Chart.AppVersion }}{{ end }}
{{- end }}

{{/* Takes (list $ POD_TEMPLATE VALUES...), and applies the pod values. A value in a later map replaces the value in an earlier map. */}}
{{- define "quorate.adjustPod" -}}
{{- $root := index . 0 }}
{{- $metadata := (index . 1).metadata }}
{{- $pod := (index . 1).spec }}
{{- $container := first $pod.containers }}
{{- $values := dict }}
{{- range slice . 2 }}{{ range $name, $value := . }}{{ $_ := set $values $name $value }}{{ end }}{{ end }}

{{- include "quorate.addEntries" (list $metadata "labels" $values.podLabels) }}
{{- include "quorate.addEntries" (list $metadata "annotations" $values.podAnnotations) }}
{{- include "quorate.label" (list $root $metadata) }}

{{- $_ := set $container "image" (include "quorate.image" (list $root $values.image)) }}
{{- with $values.image.pullPolicy }}{{ $_ = set $container "imagePullPolicy" . }}{{ end }}
{{- $secrets := list }}
{{- range list ($root.Values.global).imagePullSecrets $root.Values.imagePullSecrets $root.Values.image.pullSecrets $values.image.pullSecrets }}
  {{- range . }}{{ $secrets = append $secrets (kindIs "string" . | ternary (dict "name" .) .) }}{{ end }}
{{- end }}
{{- include "quorate.append" (list $pod "imagePullSecrets" (uniq $secrets)) }}

{{- range $name := list "nodeSelector" "tolerations" "priorityClassName" "topologySpreadConstraints" "initContainers" "serviceAccountName" }}
  {{- with get $values $name }}{{ $_ = set $pod $name . }}{{ end }}
{{- end }}
{{- with $values.resources }}{{ $_ = set $container "resources" . }}{{ end }}
{{- include "quorate.override" (list $pod "affinity" $values.affinity) }}
{{- include "quorate.override" (list $pod "securityContext" $values.podSecurityContext) }}
{{- include "quorate.override" (list $container "securityContext" $values.securityContext) }}

{{- /* Server-side apply refuses two variables with the same name. */}}
{{- range $extra := $values.extraEnv }}
  {{- range $container.env }}{{ if eq .name $extra.name }}{{ $_ = set $container "env" (without $container.env .) }}{{ end }}{{ end }}
  {{- include "quorate.append" (list $container "env" (list $extra)) }}
{{- end }}
{{- with $values.extraEnvFrom }}{{ $_ = set $container "envFrom" (concat . ($container.envFrom | default list)) }}{{ end }}
{{- include "quorate.append" (list $container "command" $values.extraArgs) }}
{{- include "quorate.append" (list $container "volumeMounts" $values.extraVolumeMounts) }}
{{- include "quorate.append" (list $pod "volumes" $values.extraVolumes) }}
{{- include "quorate.append" (list $pod "containers" $values.extraContainers) }}
{{- end }}

{{/* Takes (list POD_SPEC PATCH), and adds the variables and volumes of a patch from the TLS overlay. */}}
{{- define "quorate.patchPod" -}}
{{- $pod := index . 0 }}
{{- $patch := index . 1 }}
{{- include "quorate.append" (list $pod "volumes" $patch.volumes) }}
{{- range list "env" "volumeMounts" }}{{ include "quorate.append" (list (first $pod.containers) . (get (first $patch.containers) .)) }}{{ end }}
{{- end }}

{{/* Takes (list CLAIM_SPEC VALUES), and sets the size and the storage class. */}}
{{- define "quorate.adjustClaim" -}}
{{- $claim := index . 0 }}
{{- $_ := set $claim.resources.requests "storage" (index . 1).size }}
{{- with (index . 1).className }}{{ $_ := set $claim "storageClassName" . }}{{ end }}
{{- end }}

{{/* Returns the settings of the manifests and of the values, as a YAML map of variables. */}}
{{- define "quorate.settings" -}}
{{- $variables := dict }}
{{- range (first (.Files.Get "manifests/base/kustomization.yaml" | fromYaml).configMapGenerator).literals }}
  {{- $parts := splitn "=" 2 . }}
  {{- $_ := set $variables $parts._0 $parts._1 }}
{{- end }}
{{- range $name, $value := .Values.settings }}
  {{- $_ := set $variables (print "QUORATE_" (upper $name | replace "-" "_")) (kindIs "string" $value | ternary $value (toJson $value)) }}
{{- end }}
{{- if .Values.insecure }}{{ $_ := set $variables "QUORATE_INSECURE" "true" }}{{ end }}
{{- with .Values.recoverCluster }}{{ $_ := set $variables "QUORATE_RECOVER_CLUSTER" . }}{{ end }}
{{- with .Values.adoptCluster }}{{ $_ := set $variables "QUORATE_ADOPT_CLUSTER" . }}{{ end }}
{{- toYaml $variables }}
{{- end }}

{{/*
Takes (list CONTAINER CONFIG_MAP SETTINGS), and gives the container the settings as variables of its own, in place of the ConfigMap. A container
reads a ConfigMap at each restart, so a bad setting would reach the pods that a rollout has not replaced yet.
*/}}
{{- define "quorate.inlineSettings" -}}
{{- $container := index . 0 }}
{{- $sources := without $container.envFrom (dict "configMapRef" (dict "name" (index . 1))) }}
{{- if $sources }}{{ $_ := set $container "envFrom" $sources }}{{ else }}{{ $_ := unset $container "envFrom" }}{{ end }}
{{- $overridden := list }}
{{- range $container.env }}{{ $overridden = append $overridden .name }}{{ end }}
{{- $variables := list }}
{{- range $name, $value := index . 2 }}
  {{- /* The kubelet expands $(NAME) in these values, and turns $$ into $. */}}
  {{- if not (has $name $overridden) }}{{ $variables = append $variables (dict "name" $name "value" (replace "$" "$$" $value)) }}{{ end }}
{{- end }}
{{- $_ := set $container "env" (concat $variables $container.env) }}
{{- end }}

{{/* Takes (list $ CONTAINER SERVICE...), and opens the ports of ZooKeeper, Consul and DNS. The first Service gets the chosen numbers. */}}
{{- define "quorate.openPorts" -}}
{{- $values := (index . 0).Values }}
{{- $container := index . 1 }}
{{- $services := slice . 2 }}
{{- range $name, $number := dict "zookeeper" 2181 "consul" 8500 "dns" 8600 }}
  {{- if $chosen := get $values.ports $name }}
    {{- $variable := dict "name" (print "QUORATE_LISTEN_" (upper $name)) "value" (printf "[$(POD_IP)]:%d,127.0.0.1:%d" $number $number) }}
    {{- if and (eq $name "zookeeper") $values.tls.enabled }}
      {{- $keys := list (print "secureClientPort=" $number) "secureClientPortAddress=$(POD_IP)" "ssl.trustStore.location=/tls/member/ca.crt"
                        "ssl.keyStore.location=/tls/member/tls-combined.pem" $values.settings.zookeeper }}
      {{- $variable = dict "name" "QUORATE_ZOOKEEPER" "value" (compact $keys | join ",") }}
    {{- end }}
    {{- include "quorate.append" (list $container "env" (list $variable)) }}
    {{- range $port, $protocol := eq $name "dns" | ternary (dict "dns" "UDP" "dns-tcp" "TCP") (dict $name "TCP") }}
      {{- include "quorate.append" (list $container "ports" (list (dict "name" $port "containerPort" $number "protocol" $protocol))) }}
      {{- range $index, $service := $services }}
        {{- $entry := dict "name" $port "port" (eq $index 0 | ternary $chosen $number) "targetPort" $port "protocol" $protocol }}
        {{- include "quorate.append" (list $service.spec "ports" (list $entry)) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
