{{- /* A rollback applies the old manifest again, so a generated Secret must not be in it. A hook
       creates the Secret if it is missing, and it outlasts the release as the volumes do. */ -}}
{{- $data := include "cloakroom.secretData" . | fromJson }}
{{- $secrets := list }}
{{- if not .Values.existingSecret }}
{{- $secrets = append $secrets (dict "name" (include "cloakroom.name" .) "data" $data.main) }}
{{- end }}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
{{- $secrets = append $secrets (dict "name" (include "cloakroom.tlsSecret" .) "data" $data.tls "type" "kubernetes.io/tls") }}
{{- end }}
{{- /* Up to 0.6.0, the Secrets were in the manifest. Helm deletes one that leaves it without the
       policy `keep`, so a Secret that was replaced by hand stays for one more revision. */}}
{{- $service := lookup "v1" "Service" .Release.Namespace (include "cloakroom.name" .) }}
{{- $in_manifest := and $service (not (dig "metadata" "annotations" "cloakroom/secrets" "" $service)) }}
{{- range $secrets }}
{{- $live := lookup "v1" "Secret" $.Release.Namespace .name }}
{{- $is_kept := eq (dig "metadata" "annotations" "helm.sh/resource-policy" "" $live) "keep" }}
{{- if or (not $live.data) (and $in_manifest (not $is_kept)) }}
---
apiVersion: v1
kind: Secret
{{- with .type }}
type: {{ . }}
{{- end }}
{{ include "cloakroom.keptSecret" (dict "root" $ "name" .name "hook" (not (or $live.data (include "cloakroom.offline" $)))) }}
data: {{- toYaml .data | nindent 2 }}
{{- end }}
{{- end }}
