{{- $backup := merge (deepCopy (.Values.backup | default dict)) (dict "schedule" "30 3 * * *" "keep" 14 "size" "50Gi") }}
{{- if $backup.enabled }}
{{- $name := include "cloakroom.name" . }}
{{- $claim := include "cloakroom.backupClaim" . }}
{{- $pod := dict "root" . "memory" "256Mi" "mounts" (dict "backups" (dict "persistentVolumeClaim" (dict "claimName" $claim))) }}
{{- $steps := list (dict "name" "backup" "command" (printf "-h %s-clients.%s backup" $name (include "cloakroom.domain" .)) "args" (list "create" "/backups" (printf "--keep=%d" (int $backup.keep)))) }}
{{- with $backup.sidecar }}{{ $steps = append $steps (dict "name" "sidecar" "container" .) }}{{ end }}
apiVersion: batch/v1
kind: CronJob
{{ include "cloakroom.metadata" (dict "root" . "name" (printf "%s-backup" (trunc 45 $name))) }}
spec:
  schedule: {{ quote $backup.schedule }}
  {{- if (.Values.restore).enabled }}
  suspend: true  # a backup of the empty cluster would become the newest
  {{- end }}
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata: {{ dict "labels" (.Values.commonLabels | default dict) "annotations" ((.Values.jobs).annotations | default dict) | toJson }}
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: 21600  # a stuck Job would block all later ones
      {{- include "cloakroom.jobPod" (merge (dict "steps" $steps "extraVolumes" $backup.extraVolumes) $pod) | nindent 6 }}
{{- if not $backup.existingClaim }}
---
apiVersion: v1
kind: PersistentVolumeClaim
{{ include "cloakroom.metadata" (dict "root" . "name" $claim "annotations" (dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Prune=false,Delete=false")) }}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: {{ $backup.size }}}}
  {{- with $backup.storageClass }}
  storageClassName: {{ quote . }}
  {{- end }}
---
{{- $bind := include "cloakroom.jobPod" (set $pod "steps" (list (dict "name" "bind" "args" (list "--version")))) }}
# Only mounts the claim. Most storage classes bind it at its first use, and helm and Argo CD wait for that.
{{ include "cloakroom.job" (dict "root" . "name" (printf "%s-bind-%s" $name (sha256sum $bind | trunc 8))) }}
spec:
  {{- $bind | nindent 2 }}
{{- end }}
{{- end }}
