{{/* After `helm upgrade --reuse-values`, the values that the earlier chart lacked have no defaults.
     So templates read them as `(.Values.witness).enabled`, and repeat any default. */}}

{{/* The name of the StatefulSet, of its headless Service and of the drawn Secret. */}}
{{- define "cloakroom.name" -}}
{{- $own := ternary .Release.Name (printf "%s-cloakroom" .Release.Name) (contains "cloakroom" .Release.Name) -}}
{{- .Values.fullnameOverride | default $own -}}
{{- end -}}

{{- define "cloakroom.witness" -}}
{{- include "cloakroom.name" . | trunc 44 -}}-witness
{{- end -}}

{{/* The number of pods with data. Fewer than three nodes, including a witness, cannot fail over. */}}
{{- define "cloakroom.pods" -}}
{{- max ((.Values.witness).enabled | not | ternary 3 2) (mul .Values.shards (add1 .Values.replicas)) -}}
{{- end -}}

{{/* Not empty if this upgrade replaces the third pod with a witness. Until that has joined, only the
     primary votes, so no pod may restart. */}}
{{- define "cloakroom.awaitsWitness" -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "cloakroom.name" .) -}}
{{- if and $running (eq (include "cloakroom.pods" .) "2") (not (lookup "apps/v1" "StatefulSet" .Release.Namespace (include "cloakroom.witness" .))) }}true{{ end -}}
{{- end -}}

{{/* During a restore, the servers listen on a port that no application knows. */}}
{{- define "cloakroom.port" -}}
{{- (.Values.restore).enabled | not | ternary 6379 6380 -}}
{{- end -}}

{{/* The metadata of an object. Takes `root` and `name`, and optionally `labels` and `annotations`. */}}
{{- define "cloakroom.metadata" -}}
metadata:
  name: {{ .name }}
  {{- with merge dict (.labels | default dict) (.root.Values.commonLabels | default dict) }}
  labels: {{ toJson . }}
  {{- end }}
  {{- with .annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end -}}

{{- define "cloakroom.serviceAccount" -}}
{{- $account := .Values.serviceAccount | default dict -}}
{{- $account.name | default ($account.create | not | ternary "" (include "cloakroom.name" .)) -}}
{{- end -}}

{{/* The claim with the backups, if there is one. */}}
{{- define "cloakroom.backupClaim" -}}
{{- $backup := .Values.backup | default dict -}}
{{- $backup.existingClaim | default ($backup.enabled | not | ternary "" (printf "%s-backups" (include "cloakroom.name" .))) -}}
{{- end -}}

{{/* The `requests` and `limits` of a server with data, as JSON. */}}
{{- define "cloakroom.resources" -}}
{{- $mib := mul (regexFind "[0-9]+" .Values.maxmemory) (ternary 1024 1 (hasSuffix "gb" .Values.maxmemory)) -}}
{{- $memory := printf "%dMi" (add $mib (max 128 (div $mib 2))) -}}
{{- $limits := merge (deepCopy (.Values.resources.limits | default dict)) (dict "memory" (dig "requests" "memory" $memory .Values.resources)) -}}
{{- $requests := merge (deepCopy (.Values.resources.requests | default dict)) (dict "cpu" ($limits.cpu | default "1") "memory" $limits.memory) -}}
{{- dict "requests" $requests "limits" $limits | toJson -}}
{{- end -}}

{{/* A value of `config` or of a policy, as the server reads it. */}}
{{- define "cloakroom.setting" -}}
{{- if kindIs "bool" . }}{{ ternary "yes" "no" . }}{{ else if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end -}}
{{- end -}}

{{- define "cloakroom.secret" -}}
{{- .Values.existingSecret | default (include "cloakroom.name" .) -}}
{{- end -}}

{{- define "cloakroom.tlsSecret" -}}
{{- .Values.tls.existingSecret | default (printf "%s-tls" (include "cloakroom.name" .)) -}}
{{- end -}}

{{/* Not empty under `helm template`, where `lookup` returns nothing, not even an empty list. */}}
{{- define "cloakroom.offline" -}}
{{- if not (lookup "v1" "Secret" .Release.Namespace "") }}true{{ end -}}
{{- end -}}

{{/* The data of the Secrets as JSON, under `main` and `tls`. The chart's own are generated if they
     do not exist yet, once for all templates. Another one that Helm cannot see has no keys. */}}
{{- define "cloakroom.secretData" -}}
{{- if not .Values.secretData -}}
{{- $name := include "cloakroom.name" . -}}
{{- $main := (lookup "v1" "Secret" .Release.Namespace (include "cloakroom.secret" .)).data | default dict -}}
{{- if not (or $main .Values.existingSecret) -}}
{{- $main = dict "password" (randAlphaNum 32 | b64enc) "cluster" (randAlphaNum 48 | b64enc) -}}
{{- end -}}
{{- $tls := dict -}}
{{- if .Values.tls.enabled -}}
{{- $tls = (lookup "v1" "Secret" .Release.Namespace (include "cloakroom.tlsSecret" .)).data | default dict -}}
{{- if not (or $tls .Values.tls.existingSecret) -}}
{{- $hosts := list "localhost" -}}
{{- range $host := list (printf "*.%s" $name) (printf "%s-clients" $name) -}}
{{- $full := printf "%s.%s" $host $.Release.Namespace -}}
{{- $hosts = concat $hosts (list $host $full (printf "%s.svc" $full) (printf "%s.svc.%s" $full $.Values.clusterDomain)) -}}
{{- end -}}
{{- $authority := genCA (printf "%s authority" $name) 3650 -}}
{{- $own := genSignedCert $name (list "127.0.0.1") $hosts 3650 $authority -}}
{{- $tls = dict "ca.crt" (b64enc $authority.Cert) "tls.crt" (b64enc $own.Cert) "tls.key" (b64enc $own.Key) -}}
{{- end -}}
{{- end -}}
{{- $_ := set .Values "secretData" (dict "main" $main "tls" $tls) -}}
{{- end -}}
{{- toJson .Values.secretData -}}
{{- end -}}

{{/* A checksum of the keys that the pods read. It includes the cluster secret, so it is of no use
     for guessing the password. Empty under `helm template`, which would draw another one each time. */}}
{{- define "cloakroom.checksum" -}}
{{- if not (include "cloakroom.offline" .) -}}
{{- $data := include "cloakroom.secretData" . | fromJson -}}
{{- list (pick $data.main "password" "cluster") (pick $data.tls "ca.crt" "tls.crt" "tls.key") | toJson | sha256sum -}}
{{- end -}}
{{- end -}}

{{/* Not empty if the pods of a running StatefulSet may have other Secrets. One that Helm adopts has
     no checksum, and is assumed to have the present ones. */}}
{{- define "cloakroom.secretsChanged" -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "cloakroom.name" .) -}}
{{- $checksum := include "cloakroom.checksum" $ -}}
{{- if ne $checksum (dig "metadata" "annotations" "checksum/secrets" (ternary $checksum "" $.Release.IsInstall) .) }}true{{ end -}}
{{- end -}}
{{- end -}}

{{/* The metadata of a generated Secret, given `root`, `name` and whether it is a `hook`. Protects it
     from being replaced, and from being pruned once `existingSecret` names it. */}}
{{- define "cloakroom.keptSecret" -}}
{{ include "cloakroom.metadata" (dict "root" .root "name" .name) }}
  annotations:
    helm.sh/resource-policy: keep
{{- if .hook }}
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-1"  # before the Jobs that read it
{{- end }}
{{- if include "cloakroom.offline" .root }}
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
    kubernetes.io/description: >-
      Each `helm template` generates new data, so this Secret can be applied only once. After that,
      set the value existingSecret (for a certificate, tls.existingSecret) to its name.
immutable: true
{{- end }}
{{- end -}}

{{/* A Kubernetes quantity, or maxmemory, as a plain number. */}}
{{- define "cloakroom.quantity" -}}
{{- $unit := regexFind "[a-zA-Z]*$" (toString .) -}}
{{- $factors := dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "mb" 1048576 "gb" 1073741824 -}}
{{- mulf (trimSuffix $unit (toString .)) (get $factors $unit) -}}
{{- end -}}

{{/* Not empty if the first of a list of two quantities is the smaller one. */}}
{{- define "cloakroom.less" -}}
{{- if lt (include "cloakroom.quantity" (first .) | float64) (include "cloakroom.quantity" (last .) | float64) }}true{{ end -}}
{{- end -}}

{{/* Not empty if the objects may be applied to any Kubernetes namespace: without -n, `helm template`
     calls it `default`. */}}
{{- define "cloakroom.lacksNamespace" -}}
{{- if and (eq .Release.Namespace "default") (include "cloakroom.offline" .) }}true{{ end -}}
{{- end -}}

{{/* What follows the name of a Service in a Job's arguments. Certificates have only full names. */}}
{{- define "cloakroom.domain" -}}
{{- include "cloakroom.lacksNamespace" . | empty | ternary .Release.Namespace "$(POD_NAMESPACE)" }}.svc.{{ .Values.clusterDomain -}}
{{- end -}}

{{/* The options with which cloakroom-cli reaches a node from a pod of the chart. */}}
{{- define "cloakroom.cliOptions" -}}
{{- if (.Values.restore).enabled }} -p {{ include "cloakroom.port" . }}{{ end -}}
{{- if .Values.tls.enabled }} --tls --cacert /tls/ca.crt{{ end -}}
{{- if .Values.tls.authClients }} --cert /tls/tls.crt --key /tls/tls.key{{ end -}}
{{- $server_name := .Values.tls.serverName -}}
{{- /* A certificate that is generated without a namespace has this name in each of them. */ -}}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) (include "cloakroom.lacksNamespace" .) -}}
{{- $server_name = printf "%s-clients" (include "cloakroom.name" .) -}}
{{- end -}}
{{- with $server_name }} --sni {{ . }}{{ end -}}
{{- end -}}

{{/* What the pods of servers and of Jobs have in common. Takes `root`, and optionally a `placement`
     that replaces `nodeSelector` and `tolerations`, and `runsFirst` for a hook that runs before
     the chart's ServiceAccount exists. */}}
{{- define "cloakroom.pod" -}}
{{- $values := .root.Values -}}
automountServiceAccountToken: false
{{- if not (and .runsFirst ($values.serviceAccount).create) }}
{{- with include "cloakroom.serviceAccount" .root }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- end }}
enableServiceLinks: false
{{- /* OnRootMismatch: after a change of owner, a node assumes that its files were copied. */}}
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- if not $values.openshift }}
{{- $context = merge $context (dict "runAsUser" 10001 "runAsGroup" 10001 "fsGroup" 10001) }}
{{- end }}
{{- range $key, $value := $values.podSecurityContext }}
{{- $_ := set $context $key $value }}
{{- end }}
securityContext:
{{- range $key, $value := $context }}
{{- if not (kindIs "invalid" $value) }}
  {{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- range $key, $value := merge (pick $values "imagePullSecrets" "priorityClassName") (pick (.placement | default $values) "nodeSelector" "tolerations") }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end -}}

{{/* What their containers have in common. */}}
{{- define "cloakroom.container" -}}
image: "{{ .Values.image.repository }}{{ with .Values.image.tag }}:{{ . }}{{ end }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end -}}
