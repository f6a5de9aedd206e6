{{- if (.Values.restore).enabled }}
{{- $restore := .Values.restore }}
{{- $name := include "cloakroom.name" . }}
{{- $path := printf "/backups/%s" ($restore.path | default "") }}
{{- $memory := (include "cloakroom.resources" . | fromJson).limits.memory }}
{{- $mounts := dict "backups" (dict "emptyDir" dict) }}
{{- $steps := list }}
{{- if $restore.claims }}
{{- $inputs := list }}
{{- range $index, $claim := $restore.claims }}
{{- $_ := set $mounts (printf "old-%d" $index) (dict "persistentVolumeClaim" (dict "claimName" $claim)) }}
{{- $inputs = append $inputs (printf "/old-%d" $index) }}
{{- end }}
{{- $path = "/backups/merged.img" }}
{{- /* The merge holds all shards in memory, and one more while it reads them. */}}
{{- $memory = printf "%dMi" (divf (include "cloakroom.quantity" $memory) 1048576 | int | mul (add1 .Values.shards)) }}
{{- $steps = list (dict "name" "merge" "program" "cloakroom-server --merge-backup" "args" (concat $inputs (list "--into" $path))) }}
{{- else }}
{{- with include "cloakroom.backupClaim" . }}{{ $mounts = dict "backups" (dict "persistentVolumeClaim" (dict "claimName" .)) }}{{ end }}
{{- with $restore.download }}{{ $steps = list (dict "name" "download" "container" .) }}{{ end }}
{{- end }}
{{- $steps = append $steps (include "cloakroom.applyStep" . | fromJson) }}
{{- $options := $restore.options | default list }}
{{- /* Surviving volumes lack only the last moments, so their sessions stay. */}}
{{- if and $restore.claims (not (has "--no-sessions" $options)) }}{{ $options = append $options "--with-sessions" | uniq }}{{ end }}
{{- $steps = append $steps (dict "name" "restore" "command" (printf "-h %s-0.%[1]s.%s backup restore" $name (include "cloakroom.domain" .)) "args" (append $options $path)) }}
{{ include "cloakroom.job" (dict "root" . "name" (printf "%s-restore" $name)) }}
spec:
  backoffLimit: 3
  {{- include "cloakroom.jobPod" (dict "root" . "steps" $steps "memory" $memory "mounts" $mounts "extraVolumes" (.Values.backup).extraVolumes) | nindent 2 }}
{{- end }}
