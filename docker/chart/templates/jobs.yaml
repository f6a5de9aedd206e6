{{- $name := include "cloakroom.name" . -}}
{{- $apply := include "cloakroom.job" (dict "root" . "verb" "apply") -}}
# Creates the cluster and applies its size and settings. This cannot be a hook: `helm install --wait`
# runs hooks once the pods are ready, and the pods become ready only in a cluster.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-apply-{{ printf "%s %d" $apply .Release.Revision | sha256sum | trunc 8 }}  # a Job cannot be changed, or run again
spec:
  {{- $apply | nindent 2 }}
---
# Makes helm wait for the cluster. With --wait, it also forgets the nodes that the rollout has replaced.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-wait
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  {{- $apply | nindent 2 }}
---
{{- /* An upgrade that takes no pod away must not need the cluster: it may be what repairs it. But a
       hook that helm has stopped waiting for is ended only by the next one of its name. */}}
{{- $is_at_work := dig "status" "active" 0 (lookup "batch/v1" "Job" .Release.Namespace (printf "%s-shrink" $name)) }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $keeps := and $running (not $is_at_work) (le (int $running.spec.replicas) (include "cloakroom.pods" . | int)) }}
# Moves all data to the pods that stay. If it fails, helm changes nothing.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-shrink
  annotations:
    helm.sh/hook: {{ if not $keeps }}pre-upgrade,{{ end }}pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  {{- include "cloakroom.job" (dict "root" . "verb" "shrink") | nindent 2 }}
