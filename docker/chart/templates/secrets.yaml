{{- /* A drawn Secret is read back on each upgrade, and outlasts the release as the volumes do. */ -}}
{{- $data := include "cloakroom.secretData" . | fromJson }}
{{- if not .Values.existingSecret }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "cloakroom.name" . }}
  {{- include "cloakroom.keepSecret" . }}
data: {{- toYaml $data.main | nindent 2 }}
{{- end }}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ include "cloakroom.tlsSecret" . }}
  {{- include "cloakroom.keepSecret" . }}
data: {{- toYaml $data.tls | nindent 2 }}
{{- end }}
