{{- /* What values.schema.json cannot say, or not clearly. */ -}}
{{- $name := include "cloakroom.name" . }}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,46}[a-z0-9])?$" $name) }}
{{- fail (printf "the name %q must begin with a letter, and have at most 48 small letters, digits and hyphens: set fullnameOverride" $name) }}
{{- end }}
{{- range $option, $_ := .Values.config }}
{{- if regexMatch "^(port|bind|dir|daemonize|requirepass|maxmemory|replicaof|slaveof|admin-.*|tls-(port|auth-clients|(cert|key|ca-cert)-file)|cluster-(enabled|join|port|client-port|secret-file|announce-.*|zone|witness|replicas|shards))$" $option }}
{{- fail (printf "config.%s: the chart decides this option; values.yaml lists what can be set" $option) }}
{{- end }}
{{- end }}
{{- if and (not .Values.tls.enabled) (or .Values.tls.existingSecret .Values.tls.authClients) }}
{{- fail "tls.existingSecret and tls.authClients need tls.enabled" }}
{{- end }}
{{- if and .Values.tls.authClients (not .Values.tls.existingSecret) }}
{{- fail "tls.authClients needs tls.existingSecret: the authority that the chart draws cannot sign for clients" }}
{{- end }}
{{- if and .Values.zones.enabled (semverCompare "<1.34.0-0" .Capabilities.KubeVersion.Version) }}
{{- fail (printf "zones.enabled: Kubernetes %s does not tell a pod its zone; 1.35 does" .Capabilities.KubeVersion.Version) }}
{{- end }}
{{- if hasKey .Values.podLabels "app" }}
{{- fail "podLabels.app: the chart selects its pods by this label" }}
{{- end }}
{{- /* Kubernetes would refuse these changes, too, but only after the hook has shrunk the cluster. */ -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $has := "no volume" }}
{{- range .spec.volumeClaimTemplates }}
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
