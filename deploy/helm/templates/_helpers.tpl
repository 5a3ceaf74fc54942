{{/* Takes (list $ FILE...), and returns the objects in those manifests as a YAML map from "KIND/NAME" to the object. */}}
{{- define "quorate.load" -}}
{{- $root := first . }}
{{- $objects := dict }}
{{- range $file := rest . }}
  {{- range $root.Files.Get (print "manifests/" $file) | required (print "the chart lacks manifests/" $file) | splitList "\n---\n" }}
    {{- $object := fromYaml . }}
    {{- $_ := set $objects (print $object.kind "/" $object.metadata.name) $object }}
  {{- end }}
{{- end }}
{{- toYaml $objects }}
{{- end }}

{{/* Takes (list MAP KEY ITEMS), and appends ITEMS to the list under KEY. */}}
{{- define "quorate.append" -}}
{{- $_ := set (index . 0) (index . 1) (concat (get (index . 0) (index . 1) | default list) (index . 2)) }}
{{- end }}

{{/* Takes (list $ POD_SPEC), and sets the image and the placement. */}}
{{- define "quorate.adjustPod" -}}
{{- $root := index . 0 }}
{{- $pod := index . 1 }}
{{- $_ := set (first $pod.containers) "image" (print $root.Values.image.repository ":" ($root.Values.image.tag | default $root.Chart.AppVersion)) }}
{{- range $root.Values.image.pullSecrets }}{{ include "quorate.append" (list $pod "imagePullSecrets" (list (dict "name" .))) }}{{ end }}
{{- with $root.Values.nodeSelector }}{{ $_ := set $pod "nodeSelector" . }}{{ end }}
{{- with $root.Values.tolerations }}{{ $_ := set $pod "tolerations" . }}{{ end }}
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
{{- toYaml $variables }}
{{- end }}

{{/* Takes (list $ CONTAINER SERVICE...), and opens the ports of ZooKeeper, Consul and DNS. The first Service gets the chosen numbers. */}}
{{- define "quorate.openPorts" -}}
{{- $values := (index . 0).Values }}
{{- $container := index . 1 }}
{{- $services := slice . 2 }}
{{- range $name, $number := dict "zookeeper" 2181 "consul" 8500 "dns" 8600 }}
  {{- if $chosen := get $values.ports $name }}
    {{- $variable := dict "name" (print "QUORATE_LISTEN_" (upper $name)) "value" (printf "[$(POD_IP)]:%d" $number) }}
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
