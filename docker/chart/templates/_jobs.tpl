{{/* The start of a Job. Takes `root` and `name`, and for a hook its events as `hook`. */}}
{{- define "cloakroom.job" -}}
{{- $annotations := deepCopy ((.root.Values.jobs).annotations | default dict) -}}
{{- with .hook -}}
{{- $annotations = merge (dict "helm.sh/hook" . "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded") $annotations -}}
{{- end -}}
apiVersion: batch/v1
kind: Job
{{ include "cloakroom.metadata" (dict "root" .root "name" .name "annotations" $annotations) }}
{{- end -}}

{{/* The pod template of a Job, which runs its `steps` one after another. Takes `root` and `steps`,
     and optionally `runsFirst`, `mayLackSecrets`, `memory`, `extraVolumes`, and `mounts`, which maps
     directories below / to the sources of their volumes.
     A step has a `name`, and either a user's `container`, or `args` with an optional `env`. The
     `args` are for cloakroom-cli and its optional `command`, unless the step names a `program`. */}}
{{- define "cloakroom.jobPod" -}}
{{- $values := .root.Values -}}
{{- $sources := deepCopy (.mounts | default dict) -}}
{{- $optional := not (not .mayLackSecrets) -}}
{{- $volumes := .extraVolumes | default list -}}
{{- $mounts := list -}}
{{- range $name, $source := $sources -}}
{{- $volumes = append $volumes (set $source "name" $name) -}}
{{- $mounts = append $mounts (dict "name" $name "mountPath" (printf "/%s" $name)) -}}
{{- end -}}
{{- $own_mounts := $mounts -}}
{{- if $values.tls.enabled -}}
{{- $secret := dict "secretName" (include "cloakroom.tlsSecret" .root) "defaultMode" 0440 "optional" $optional -}}
{{- $volumes = append $volumes (dict "name" "tls" "secret" $secret) -}}
{{- $own_mounts = append $mounts (dict "name" "tls" "mountPath" "/tls" "readOnly" true) -}}
{{- end -}}
{{- $memory := .memory | default "64Mi" -}}
{{- $common := include "cloakroom.container" .root -}}
template:
  metadata:
    labels: {{ merge (dict "app" (printf "%s-job" (include "cloakroom.name" .root))) $values.podLabels ($values.commonLabels | default dict) | toJson }}
    {{- with ($values.jobs).podAnnotations }}
    annotations: {{ toJson . }}
    {{- end }}
  spec:
    restartPolicy: Never
    terminationGracePeriodSeconds: 1  # as the first process of a container, it ignores SIGTERM
    {{- include "cloakroom.pod" . | nindent 4 }}
    {{- range $index, $step := .steps }}
    {{- if eq (add1 $index) (len $.steps) }}
    containers:
    {{- else if eq $index 0 }}
    initContainers:
    {{- end }}
    {{- with $step.container }}
    {{- $defaults := dict "name" $step.name "terminationMessagePolicy" "FallbackToLogsOnError" "securityContext" (omit (fromYaml $common).securityContext "readOnlyRootFilesystem") }}
    {{- range $key, $value := . }}{{ $_ := set $defaults $key $value }}{{ end }}
      - {{ set $defaults "volumeMounts" (concat $mounts (.volumeMounts | default list)) | toJson }}
    {{- else }}
      - name: {{ $step.name }}
        command: {{ $step.program | default (printf "cloakroom-cli%s %s" (include "cloakroom.cliOptions" $.root) ($step.command | default "")) | trim | splitList " " | toJson }}
        args:
          {{- toYaml $step.args | nindent 10 }}
        {{- $common | nindent 8 }}
        env:
          - name: REDISCLI_AUTH
            valueFrom: {secretKeyRef: {name: {{ include "cloakroom.secret" $.root | quote }}, key: password{{ if $optional }}, optional: true{{ end }}}}
          - name: POD_NAMESPACE
            valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          {{- range $step.env }}
          - {{ toJson . }}
          {{- end }}
        terminationMessagePolicy: FallbackToLogsOnError
        resources:
          requests: {cpu: 10m, memory: {{ $memory }}}
          limits: {memory: {{ $memory }}}
        {{- with $own_mounts }}
        volumeMounts: {{ toJson . }}
        {{- end }}
    {{- end }}
    {{- end }}
    {{- with $volumes }}
    volumes: {{ toJson . }}
    {{- end }}
{{- end -}}

{{/* The step that runs `cloakroom-cli cluster VERB`, as JSON. Takes `root`, `verb` and `options`, the
     number of `pods` with data, and whether to list the `witness`. */}}
{{- define "cloakroom.clusterStep" -}}
{{- $name := include "cloakroom.name" .root -}}
{{- $service := printf "%s.%s" $name (include "cloakroom.domain" .root) -}}
{{- $args := prepend .options (printf "--replicas=%v" .root.Values.replicas) -}}
{{- range until (int .pods) }}{{ $args = append $args (printf "%s-%d.%s" $name . $service) }}{{ end -}}
{{- if .witness }}{{ $args = append $args (printf "%s-0.%s" (include "cloakroom.witness" .root) $service) }}{{ end -}}
{{- dict "name" .verb "command" (printf "cluster %s" .verb) "args" $args | toJson -}}
{{- end -}}

{{- define "cloakroom.applyStep" -}}
{{- $options := list -}}
{{- range $rule, $value := .Values.clients }}{{ $options = append $options (printf "--%s=%v" $rule $value) }}{{ end -}}
{{- include "cloakroom.clusterStep" (dict "root" . "verb" "apply" "options" $options "pods" (include "cloakroom.pods" .) "witness" (.Values.witness).enabled) -}}
{{- end -}}

{{/* The accounts that the values name, and those that earlier upgrades have named, separated by
     spaces. An annotation of the headless Service remembers them. */}}
{{- define "cloakroom.accountNames" -}}
{{- $service := lookup "v1" "Service" .Release.Namespace (include "cloakroom.name" .) -}}
{{- $earlier := dig "metadata" "annotations" "cloakroom/accounts" "" $service | splitList " " -}}
{{- concat $earlier (keys (.Values.accounts | default dict)) | compact | uniq | sortAlpha | join " " -}}
{{- end -}}

{{/* The steps that apply the accounts and the policies, as a JSON list. */}}
{{- define "cloakroom.settingSteps" -}}
{{- $command := printf "-h %s-0.%[1]s.%s" (include "cloakroom.name" .) (include "cloakroom.domain" .) -}}
{{- $steps := list -}}
{{- $deleted := list -}}
{{- range $name := include "cloakroom.accountNames" . | splitList " " | compact -}}
{{- $account := get ($.Values.accounts | default dict) $name | default (dict "enabled" false) -}}
{{- if dig "enabled" true $account -}}
{{- $secret := $account.existingSecret | default (include "cloakroom.secret" $) -}}
{{- $data := (lookup "v1" "Secret" $.Release.Namespace $secret).data | default dict -}}
{{- $args := list "ACL" "SETUSER" $name "reset" "on" -}}
{{- $env := list -}}
{{- range $index, $key := $account.passwordKeys | default (list $name) -}}
{{- if and (hasKey $data $key) (not (get $data $key)) }}{{ fail (printf "accounts.%s: the key %s of the Secret %s is empty" $name $key $secret) }}{{ end -}}
{{- $args = append $args (printf ">$(PASSWORD_%d)" $index) -}}
{{- $env = append $env (dict "name" (printf "PASSWORD_%d" $index) "valueFrom" (dict "secretKeyRef" (dict "name" $secret "key" $key))) -}}
{{- end -}}
{{- $args = concat $args (regexFindAll "\\S+" $account.rules -1) -}}
{{- $steps = append $steps (dict "name" (printf "account-%d" (len $steps)) "command" $command "args" $args "env" $env) -}}
{{- else -}}
{{- $deleted = append $deleted $name -}}
{{- end -}}
{{- end -}}
{{- with $deleted -}}
{{- $steps = prepend $steps (dict "name" "delete-accounts" "command" $command "args" (concat (list "ACL" "DELUSER") .)) -}}
{{- end -}}
{{- /* The first change of another namespace copies the policy of `default`, so that comes first. */ -}}
{{- $policies := .Values.policies | default dict -}}
{{- range $namespace := prepend (keys $policies | sortAlpha) "default" | uniq -}}
{{- with get $policies $namespace -}}
{{- $args := list "SESSION.POLICY" $namespace "SET" -}}
{{- range $setting, $value := . }}{{ $args = concat $args (list $setting (include "cloakroom.setting" $value)) }}{{ end -}}
{{- $steps = append $steps (dict "name" (printf "policy-%d" (len $steps)) "command" $command "args" $args) -}}
{{- end -}}
{{- end -}}
{{- toJson $steps -}}
{{- end -}}
