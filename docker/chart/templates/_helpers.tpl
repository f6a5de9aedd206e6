{{/* The name of the StatefulSet, of its headless Service and of the drawn Secret. */}}
{{- define "cloakroom.name" -}}
{{- $own := ternary .Release.Name (printf "%s-cloakroom" .Release.Name) (contains "cloakroom" .Release.Name) -}}
{{- .Values.fullnameOverride | default $own -}}
{{- end -}}

{{/* Fewer than three nodes cannot fail over. */}}
{{- define "cloakroom.pods" -}}
{{- max 3 (mul .Values.shards (add1 .Values.replicas)) -}}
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

{{/* Ends the metadata of a generated Secret. Protects it from being replaced, and from being pruned
     once `existingSecret` names it. */}}
{{- define "cloakroom.keepSecret" }}
  annotations:
    helm.sh/resource-policy: keep
{{- if include "cloakroom.offline" . }}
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

{{/* The options with which cloakroom-cli reaches a node from a pod of the chart. */}}
{{- define "cloakroom.cliOptions" -}}
{{- if .Values.tls.enabled }} --tls --cacert /tls/ca.crt{{ end -}}
{{- if .Values.tls.authClients }} --cert /tls/tls.crt --key /tls/tls.key{{ end -}}
{{- end -}}

{{/* What the pods of servers and of Jobs have in common. */}}
{{- define "cloakroom.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- /* OnRootMismatch: after a change of owner, a node assumes that its files were copied. */}}
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- if not .Values.openshift }}
{{- $context = merge $context (dict "runAsUser" 10001 "runAsGroup" 10001 "fsGroup" 10001) }}
{{- end }}
{{- range $key, $value := .Values.podSecurityContext }}
{{- $_ := set $context $key $value }}
{{- end }}
securityContext:
{{- range $key, $value := $context }}
{{- if not (kindIs "invalid" $value) }}
  {{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- range $key, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end -}}

{{/* What their containers have in common. It ends within the list `env`. */}}
{{- define "cloakroom.container" -}}
image: "{{ .Values.image.repository }}{{ with .Values.image.tag }}:{{ . }}{{ end }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
env:
  - name: REDISCLI_AUTH  # for cloakroom-cli
    valueFrom: {secretKeyRef: {name: {{ include "cloakroom.secret" . | quote }}, key: password{{ if .mayLackSecrets }}, optional: true{{ end }}}}
{{- end -}}

{{/* The pod template of a Job that runs cloakroom-cli. Takes `root`, `name`, `command` and `args`,
     and optionally a `claim` to mount at /backups, and `mayLackSecrets`. */}}
{{- define "cloakroom.cliPod" -}}
{{- $values := .root.Values -}}
{{- $mounts := list -}}
{{- $volumes := list -}}
{{- if $values.tls.enabled -}}
{{- $secret := dict "secretName" (include "cloakroom.tlsSecret" .root) "defaultMode" 0440 "optional" (not (not .mayLackSecrets)) -}}
{{- $mounts = append $mounts (dict "name" "tls" "mountPath" "/tls" "readOnly" true) -}}
{{- $volumes = append $volumes (dict "name" "tls" "secret" $secret) -}}
{{- end -}}
{{- with .claim -}}
{{- $mounts = append $mounts (dict "name" "backups" "mountPath" "/backups") -}}
{{- $volumes = append $volumes (dict "name" "backups" "persistentVolumeClaim" (dict "claimName" .)) -}}
{{- end -}}
{{- $memory := ternary "64Mi" "256Mi" (not .claim) -}}
template:
  metadata:
    labels: {{ merge (dict "app" (printf "%s-job" (include "cloakroom.name" .root))) $values.podLabels | toJson }}
  spec:
    restartPolicy: Never
    terminationGracePeriodSeconds: 1  # as the first process of a container, it ignores SIGTERM
    {{- include "cloakroom.pod" .root | nindent 4 }}
    containers:
      - name: {{ .name }}
        command: {{ printf "cloakroom-cli%s %s" (include "cloakroom.cliOptions" .root) .command | splitList " " | toJson }}
        args:
          {{- toYaml .args | nindent 10 }}
        {{- include "cloakroom.container" (dict "Values" $values "Release" .root.Release "mayLackSecrets" .mayLackSecrets) | nindent 8 }}
        terminationMessagePolicy: FallbackToLogsOnError
        resources:
          requests: {cpu: 10m, memory: {{ $memory }}}
          limits: {memory: {{ $memory }}}
    {{- if $volumes }}
        volumeMounts: {{ toJson $mounts }}
    volumes: {{ toJson $volumes }}
    {{- end }}
{{- end -}}

{{/* The spec of a Job that runs `cloakroom-cli cluster VERB` for all pods. Takes `root` and `verb`. */}}
{{- define "cloakroom.job" -}}
{{- $name := include "cloakroom.name" .root -}}
{{- $args := list (printf "--replicas=%v" .root.Values.replicas) -}}
{{- /* Argo CD also runs pre-upgrade hooks before the first sync, without pods and Secrets. */ -}}
{{- $may_be_first := and (eq .verb "shrink") (include "cloakroom.offline" .root) -}}
{{- if $may_be_first }}{{ $args = append $args "--if-running" }}{{ end -}}
{{- if eq .verb "apply" -}}
{{- range $rule, $value := .root.Values.clients }}{{ $args = append $args (printf "--%s=%v" $rule $value) }}{{ end -}}
{{- end -}}
{{- range until (include "cloakroom.pods" .root | int) }}{{ $args = append $args (printf "%s-%d.%s" $name . $name) }}{{ end -}}
{{- /* A new password is refused until all pods have restarted. 15 retries take about an hour. */ -}}
backoffLimit: {{ ternary 0 (include "cloakroom.secretsChanged" .root | empty | ternary 3 15) (eq .verb "shrink") }}
{{ include "cloakroom.cliPod" (dict "root" .root "name" .verb "command" (printf "cluster %s" .verb) "args" $args "mayLackSecrets" $may_be_first) }}
{{- end -}}
