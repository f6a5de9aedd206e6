{{- /* What values.schema.json cannot say, or not clearly. */ -}}
{{- $name := include "cloakroom.name" . }}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,46}[a-z0-9])?$" $name) }}
{{- fail (printf "the name %q must start with a letter and have at most 48 lowercase letters, digits and hyphens: set fullnameOverride" $name) }}
{{- end }}
{{- range $option, $_ := .Values.config }}
{{- if regexMatch "^(port|bind|dir|daemonize|requirepass|maxmemory|replicaof|slaveof|admin-.*|tls-(port|auth-clients|(cert|key|ca-cert)-file)|cluster-(enabled|join|port|client-port|secret-file|announce-.*|zone|witness|standby|replicas|shards))$" $option }}
{{- fail (printf "config.%s: the chart manages this option; values.yaml lists what can be set" $option) }}
{{- end }}
{{- end }}
{{- if and (not .Values.tls.enabled) (or .Values.tls.existingSecret .Values.tls.authClients) }}
{{- fail "tls.existingSecret and tls.authClients need tls.enabled" }}
{{- end }}
{{- if and .Values.tls.serverName (not .Values.tls.existingSecret) }}
{{- fail "tls.serverName needs tls.existingSecret: the generated certificate has the names of the pods" }}
{{- end }}
{{- if and .Values.tls.authClients (not .Values.tls.existingSecret) }}
{{- fail "tls.authClients needs tls.existingSecret: the generated CA cannot sign client certificates" }}
{{- end }}
{{- if and .Values.zones.enabled (semverCompare "<1.34.0-0" .Capabilities.KubeVersion.Version) }}
{{- fail (printf "zones.enabled: Kubernetes %s does not expose zones to pods; upgrade to 1.35 or disable zones" .Capabilities.KubeVersion.Version) }}
{{- end }}
{{- $context := .Values.podSecurityContext | default dict }}
{{- if and (eq (toString $context.runAsUser) "0") (ne (toString $context.runAsNonRoot) "false") }}
{{- fail "podSecurityContext.runAsUser 0 needs podSecurityContext.runAsNonRoot false" }}
{{- end }}
{{- range $value, $labels := pick .Values "podLabels" "commonLabels" }}
{{- range $label, $_ := pick ($labels | default dict) "app" "cloakroom/witness" }}
{{- fail (printf "%s.%s: this label is reserved for the chart's selectors; use another name" $value $label) }}
{{- end }}
{{- end }}
{{- $volumes := list (.Values.persistence.name | default "data") "secret" "tls" }}
{{- range .Values.extraVolumes }}
{{- if has .name $volumes }}{{ fail (printf "extraVolumes: the name %s is in use" .name) }}{{ end }}
{{- $volumes = append $volumes .name }}
{{- end }}
{{- range .Values.extraVolumeMounts }}
{{- if not (has .name $volumes) }}{{ fail (printf "extraVolumeMounts: extraVolumes has no volume %s" .name) }}{{ end }}
{{- end }}
{{- if and (.Values.service).loadBalancerSourceRanges (ne (toString .Values.service.type) "LoadBalancer") }}
{{- fail "service.loadBalancerSourceRanges needs service.type LoadBalancer" }}
{{- end }}
{{- if and (.Values.serviceAccount).annotations (not .Values.serviceAccount.create) }}
{{- fail "serviceAccount.annotations needs serviceAccount.create" }}
{{- end }}
{{- if hasKey (.Values.accounts | default dict) "default" }}
{{- fail "accounts.default: the chart's Jobs use this account, and its password is in the Secret; use another name" }}
{{- end }}
{{- if and .Values.zones.enabled (hasKey (.Values.nodeSelector | default dict) "topology.kubernetes.io/zone") }}
{{- fail "zones.enabled contradicts a nodeSelector that allows only one zone" }}
{{- end }}
{{- if and .Values.image.tag (regexMatch ":[^/@]*$" .Values.image.repository) }}
{{- fail "image.tag contradicts the tag or digest in image.repository" }}
{{- end }}
{{- $limits := .Values.resources.limits | default dict }}
{{- $requests := .Values.resources.requests | default dict }}
{{- range $kind, $limit := $limits }}
{{- if and $limit (include "cloakroom.less" (list $limit (get $requests $kind | default 0))) }}
{{- fail (printf "resources.requests.%s is above resources.limits.%s" $kind $kind) }}
{{- end }}
{{- end }}
{{- with $limits.memory | default $requests.memory }}
{{- if not (include "cloakroom.less" (list $.Values.maxmemory .)) }}
{{- fail (printf "resources: a memory limit of %v must be above maxmemory %s; without a limit, the request is used" . $.Values.maxmemory) }}
{{- end }}
{{- end }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- /* The claims of a running cluster may have been expanded since it was installed. */ -}}
{{- if and .Values.persistence.enabled (not $running) (include "cloakroom.less" (list .Values.persistence.size .Values.maxmemory)) }}
{{- fail (printf "persistence.size %s cannot hold maxmemory %s; use a larger volume" .Values.persistence.size .Values.maxmemory) }}
{{- end }}
{{- if and (.Values.backup).existingClaim (.Values.backup).storageClass }}
{{- fail "backup.existingClaim contradicts backup.storageClass, which is for a new claim" }}
{{- end }}
{{- $restore := .Values.restore | default dict }}
{{- $restoring := lookup "batch/v1" "Job" .Release.Namespace (printf "%s-restore" $name) }}
{{- if $restore.enabled }}
{{- if not (or (include "cloakroom.backupClaim" .) $restore.download $restore.claims) }}
{{- fail "restore.enabled needs a source: backup.enabled, backup.existingClaim, restore.download or restore.claims" }}
{{- end }}
{{- if and $restore.claims (or $restore.download $restore.path) }}
{{- fail "restore.claims contradicts restore.download and restore.path" }}
{{- end }}
{{- range $restore.claims }}
{{- if and $.Values.persistence.enabled (hasPrefix (printf "%s-%s-" ($.Values.persistence.name | default "data") $name) .) }}
{{- fail (printf "restore.claims: the new pods would use %s themselves; set another persistence.name" .) }}
{{- end }}
{{- end }}
{{- if and $running (not (has (include "cloakroom.port" .) (first $running.spec.template.spec.containers).args)) }}
{{- fail "restore.enabled would lock out the clients of a running cluster; restore into a new installation" }}
{{- end }}
{{- else if and $restoring (not (dig "status" "succeeded" 0 $restoring)) }}
{{- fail (printf "the restore has not completed; wait for the Job %s-restore, or delete it to give up" $name) }}
{{- end }}
{{- range $option, $value := .Values.config }}
{{- $is_on := not (has (toString $value | lower) (list "" "0" "no" "off" "false")) }}
{{- if and $is_on (has $option (list "tls-cluster" "tls-replication")) (not $.Values.tls.enabled) }}
{{- fail (printf "config.%s needs tls.enabled" $option) }}
{{- end }}
{{- if and $is_on (eq $option "tls-auth-clients-user") (not $.Values.tls.authClients) }}
{{- fail "config.tls-auth-clients-user needs tls.authClients" }}
{{- end }}
{{- if and $is_on (eq $option "replica-apply-delay") }}
{{- fail "config.replica-apply-delay would delay all pods, so none could be a primary" }}
{{- end }}
{{- $replicas := sub (div (include "cloakroom.pods" $) $.Values.shards) 1 }}
{{- if and (regexMatch "^min-(replicas|slaves)-to-write$" $option) (gt (int $value) $replicas) }}
{{- fail (printf "config.%s is above the %d replicas of a shard, so all writes would fail" $option $replicas) }}
{{- end }}
{{- end }}
{{- /* Kubernetes would refuse these changes, too, but only after the hook has shrunk the cluster. */ -}}
{{- with $running }}
{{- $has := "no volume" }}
{{- range .spec.volumeClaimTemplates }}
{{- if ne .metadata.name ($.Values.persistence.name | default "data") }}
{{- fail (printf "persistence.name must stay %q, or the pods would lose their volumes" .metadata.name) }}
{{- end }}
{{- $has = printf "%s %s" .spec.resources.requests.storage (.spec.storageClassName | default "") | trim }}
{{- end }}
{{- $volume := $.Values.persistence }}
{{- $wants := ternary (printf "%s %s" $volume.size ($volume.storageClass | default "") | trim) "no volume" $volume.enabled }}
{{- /* The API server writes 1024Mi as 1Gi, so only sizes of one unit can be compared. */ -}}
{{- $unit := "^[0-9.]+" }}
{{- $alike := eq (regexReplaceAll $unit $has "") (regexReplaceAll $unit $wants "") }}
{{- $class := "^[0-9.]+\\S*" }}
{{- if or (and $alike (ne $has $wants)) (ne (regexReplaceAll $class $has "") (regexReplaceAll $class $wants "")) }}
{{- fail (printf "persistence cannot change from %q to %q while the StatefulSet exists; first run: kubectl -n %s delete statefulset %s --cascade=orphan" $has $wants $.Release.Namespace $name) }}
{{- end }}
{{- end }}
