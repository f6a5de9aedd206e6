{{- $name := include "cloakroom.name" . -}}
{{- $steps := list (include "cloakroom.applyStep" . | fromJson) -}}
{{- /* A cluster that is being restored refuses policies. The upgrade that admits clients applies them. */ -}}
{{- if not (.Values.restore).enabled }}{{ $steps = concat $steps (include "cloakroom.settingSteps" . | fromJsonArray) }}{{ end -}}
{{- /* A new password is refused until all pods have restarted. 15 retries take about an hour. */ -}}
{{- $retries := include "cloakroom.secretsChanged" . | empty | ternary 3 15 -}}
{{- $apply := printf "backoffLimit: %d\n%s" $retries (include "cloakroom.jobPod" (dict "root" . "steps" $steps)) -}}
{{- /* A Job cannot be changed or run again, so each revision has another name. */ -}}
# Creates the cluster and applies its size and settings. This cannot be a hook: `helm install --wait`
# runs hooks once the pods are ready, and the pods become ready only in a cluster.
{{ include "cloakroom.job" (dict "root" . "name" (printf "%s-apply-%s" $name (printf "%s %d" $apply .Release.Revision | sha256sum | trunc 8))) }}
spec:
  {{- $apply | nindent 2 }}
---
# Makes helm wait for the cluster. With --wait, it also forgets the nodes that the rollout has replaced.
{{ include "cloakroom.job" (dict "root" . "name" (printf "%s-wait" $name) "hook" "post-install,post-upgrade,post-rollback") }}
spec:
  {{- $apply | nindent 2 }}
---
{{- $offline := include "cloakroom.offline" . }}
{{- $pods := include "cloakroom.pods" . | int }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $running_pods := dig "spec" "replicas" $pods $running | int }}
{{- $has_witness := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "cloakroom.witness" .) }}
{{- $drops_witness := and $has_witness (not (.Values.witness).enabled) }}
{{- /* An upgrade that takes no pod away must not need the cluster: it may be what repairs it. But a
       hook that helm has stopped waiting for is ended only by the next one of its name. */}}
{{- $is_at_work := dig "status" "active" 0 (lookup "batch/v1" "Job" .Release.Namespace (printf "%s-shrink" $name)) }}
{{- $keeps := and $running (not $is_at_work) (not $drops_witness) (le $running_pods $pods) }}
{{- /* An upgrade can remove nodes and add others. The hook cannot list those that do not exist yet. */}}
{{- $shrink := dict "root" . "verb" "shrink" "pods" ($drops_witness | not | ternary $pods (min $pods $running_pods)) }}
{{- $_ := set $shrink "witness" (and (.Values.witness).enabled (or $has_witness (le $running_pods $pods))) }}
{{- /* Argo CD also runs pre-upgrade hooks before the first sync, without pods and Secrets. */}}
{{- $_ := set $shrink "options" (empty $offline | ternary list (list "--if-running")) }}
# Moves all data to the pods that stay. If it fails, helm changes nothing.
{{ include "cloakroom.job" (dict "root" . "name" (printf "%s-shrink" $name) "hook" ($keeps | not | ternary "pre-upgrade,pre-rollback" "pre-rollback")) }}
spec:
  backoffLimit: 0
  {{- include "cloakroom.jobPod" (dict "root" . "runsFirst" true "mayLackSecrets" $offline "steps" (list (include "cloakroom.clusterStep" $shrink | fromJson))) | nindent 2 }}

{{- /* Kubernetes stops the last pod first, without looking at the others. If that pod is not ready
       itself, the upgrade may be what repairs it, and need not wait. */}}
{{- $restarts := ne (dig "metadata" "annotations" "checksum/pod" "" $running) (include "cloakroom.serverPod" (dict "root" .) | sha256sum) }}
{{- if and $keeps $restarts (not (.Values.restore).enabled) (lt (dig "status" "readyReplicas" 0 $running | int) $running_pods) }}
{{- $unready := list }}
{{- range until $running_pods }}{{ $unready = append $unready (printf "%s-%d" $name .) }}{{ end }}
{{- $first_to_stop := last $unready }}
{{- range $pod := (lookup "v1" "Pod" .Release.Namespace "").items }}
{{- range dig "status" "conditions" list $pod }}
{{- if and (eq .type "Ready") (eq .status "True") }}{{ $unready = without $unready $pod.metadata.name }}{{ end }}
{{- end }}
{{- end }}
{{- if and $unready (not (has $first_to_stop $unready)) }}
{{- $checks := list }}
{{- range $unready }}{{ $checks = append $checks (dict "name" . "args" (list "-h" (printf "%s.%s.%s" . $name (include "cloakroom.domain" $)) "-p" "9121" "ready")) }}{{ end }}
---
# Delays the rollout while a pod may have its shard's only complete copy.
{{ include "cloakroom.job" (dict "root" . "name" (printf "%s-ready" $name) "hook" "pre-upgrade") }}
spec:
  backoffLimit: 1000
  {{- include "cloakroom.jobPod" (dict "root" . "runsFirst" true "steps" $checks) | nindent 2 }}
{{- end }}
{{- end }}
