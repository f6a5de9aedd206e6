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
  fsGroupChangePolicy: OnRootMismatch  # a node takes files with a new owner for a copy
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
    valueFrom: {secretKeyRef: {name: {{ include "cloakroom.secret" . | quote }}, key: password}}
{{- end -}}

{{/* The spec of a Job that runs `cloakroom-cli cluster VERB` for all pods. Takes `root` and `verb`. */}}
{{- define "cloakroom.job" -}}
{{- $values := .root.Values -}}
{{- $name := include "cloakroom.name" .root -}}
backoffLimit: {{ ternary 0 3 (eq .verb "shrink") }}
template:
  metadata:
    labels: {{ merge (dict "app" (printf "%s-job" $name)) $values.podLabels | toJson }}
  spec:
    restartPolicy: Never
    terminationGracePeriodSeconds: 1  # as the first process of a container, it ignores SIGTERM
    {{- include "cloakroom.pod" .root | nindent 4 }}
    containers:
      - name: {{ .verb }}
        command: {{ printf "cloakroom-cli%s cluster %s" (include "cloakroom.cliOptions" .root) .verb | splitList " " | toJson }}
        args:
          - --replicas={{ $values.replicas }}
          {{- if eq .verb "apply" }}
          {{- range $rule, $value := $values.clients }}
          - --{{ $rule }}={{ $value }}
          {{- end }}
          {{- end }}
          {{- range until (include "cloakroom.pods" .root | int) }}
          - {{ $name }}-{{ . }}.{{ $name }}
          {{- end }}
        {{- include "cloakroom.container" .root | nindent 8 }}
        terminationMessagePolicy: FallbackToLogsOnError
        resources:
          requests: {cpu: 10m, memory: 64Mi}
          limits: {memory: 64Mi}
    {{- if $values.tls.enabled }}
        volumeMounts: [{name: tls, mountPath: /tls, readOnly: true}]
    volumes:
      - name: tls
        secret: {secretName: {{ include "cloakroom.tlsSecret" .root | quote }}, defaultMode: 0440}
    {{- end }}
{{- end -}}
