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
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch  # after a change of owner, a node assumes its files were copied
  seccompProfile: {type: RuntimeDefault}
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
backoffLimit: {{ ternary 0 3 (eq .verb "shrink") }}
{{ include "cloakroom.cliPod" (dict "root" .root "name" .verb "command" (printf "cluster %s" .verb) "args" $args "mayLackSecrets" $may_be_first) }}
{{- end -}}
