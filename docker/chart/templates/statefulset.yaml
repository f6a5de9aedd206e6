{{- /* Nothing in the pod's template depends on the size, so growing and shrinking restart no pod. */ -}}
{{- $name := include "cloakroom.name" . -}}
{{- $tls := .Values.tls.enabled -}}
{{- $mib := mul (regexFind "[0-9]+" .Values.maxmemory) (ternary 1024 1 (hasSuffix "gb" .Values.maxmemory)) -}}
{{- $memory := printf "%dMi" (add $mib (max 128 (div $mib 2))) -}}
{{- $limits := merge (deepCopy (.Values.resources.limits | default dict)) (dict "memory" (dig "requests" "memory" $memory .Values.resources)) -}}
{{- $requests := merge (deepCopy (.Values.resources.requests | default dict)) (dict "cpu" ($limits.cpu | default "1") "memory" $limits.memory) -}}
{{- $scrape := dict "prometheus.io/scrape" "true" "prometheus.io/port" "9121" -}}
{{- if $tls }}{{ $_ := set $scrape "prometheus.io/scheme" "https" }}{{ end -}}

{{- /* A changed Secret changes the pod's template. Until then, adopted pods keep one without a checksum. */ -}}
{{- $checksum := include "cloakroom.checksum" . -}}
{{- $secrets := empty $checksum | ternary dict (dict "checksum/secrets" $checksum) -}}
{{- $annotations := merge (deepCopy $secrets) .Values.podAnnotations $scrape -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- if not (or (include "cloakroom.secretsChanged" $) (dig "spec" "template" "metadata" "annotations" "checksum/secrets" "" .)) -}}
{{- $annotations = merge (deepCopy $.Values.podAnnotations) $scrape -}}
{{- end -}}
{{- end -}}

{{- /* The kubelet has no certificate, so with TLS the probes ask at the unix socket. */ -}}
{{- $alive := "httpGet: {path: /healthz, port: admin}" -}}
{{- $ready := "httpGet: {path: /readyz, port: admin}" -}}
{{- if $tls -}}
{{- $alive = "exec: {command: [cloakroom-cli, -s, /dev/shm/cloakroom-admin.sock, alive]}" -}}
{{- $ready = "exec: {command: [cloakroom-cli, -s, /dev/shm/cloakroom-admin.sock, ready]}" -}}
{{- end -}}

apiVersion: apps/v1
kind: StatefulSet
metadata: {name: {{ $name }}{{ with $secrets }}, annotations: {{ toJson . }}{{ end }}}
spec:
  serviceName: {{ $name }}
  replicas: {{ include "cloakroom.pods" . }}
  podManagementPolicy: Parallel  # a node is not ready alone, so none may wait for another one
  updateStrategy: {type: RollingUpdate}  # one pod at a time
  minReadySeconds: 10  # after a restart, until it can take over again
  selector: {matchLabels: {app: {{ $name }}}}
  template:
    metadata:
      labels: {{ merge (dict "app" $name) .Values.podLabels | toJson }}
      annotations: {{ toJson $annotations }}
    spec:
      {{- include "cloakroom.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ add 60 .Values.drainSeconds }}
      {{- with .Values.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      topologySpreadConstraints:
        {{- if .Values.zones.enabled }}
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: DoNotSchedule  # a volume keeps its pod in the first zone permanently
          labelSelector: {matchLabels: {app: {{ $name }}}}
        {{- end }}
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: {{ $name }}}}
      containers:
        - name: cloakroom
          args: [
            "--requirepass", "$(REDISCLI_AUTH)",
            "--maxmemory", {{ quote .Values.maxmemory }},
            {{- if $tls }}
            "--port", "0", "--tls-port", "6379",
            "--tls-cert-file", "/tls/tls.crt", "--tls-key-file", "/tls/tls.key",
            "--tls-ca-cert-file", "/tls/ca.crt", "--tls-auto-reload-interval", "60",
            "--tls-auth-clients", {{ ternary "yes" "no" (not (not .Values.tls.authClients)) | quote }},
            {{- end }}
            {{- range $option, $value := .Values.config }}
            {{- if kindIs "bool" $value }}{{ $value = ternary "yes" "no" $value }}{{ end }}
            "--{{ $option }}", {{ kindIs "string" $value | ternary $value (toJson $value) | quote }},
            {{- end }}
            "--cluster-enabled", "yes",
            "--cluster-secret-file", "/secret/cluster",
            "--cluster-announce-hostname", "$(POD_NAME).{{ $name }}.$(POD_NAMESPACE).svc.{{ .Values.clusterDomain }}",
            "--cluster-zone", "$(ZONE)",
            "--cluster-join"{{ range until 3 }}, "{{ $name }}-{{ . }}.{{ $name }}:16379"{{ end }}]
          {{- include "cloakroom.container" . | nindent 10 }}
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: ZONE  # replicas and voters are spread across zones
              {{- if .Values.zones.enabled }}
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
              {{- else }}
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
              {{- end }}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: aware, containerPort: 7379}
            - {name: nodes, containerPort: 16379}
            - {name: admin, containerPort: 9121}
          startupProbe:  # checks liveness, not readiness: a restart does not help a node that waits for others
            {{ $alive }}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
          readinessProbe:  # a rollout stops the next node only when this one is in sync
            {{ $ready }}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 2
          livenessProbe:
            {{ $alive }}
            timeoutSeconds: 5
            failureThreshold: 6
          {{- with .Values.drainSeconds }}
          lifecycle:
            preStop: {sleep: {seconds: {{ . }}}}  # until the Service sends no more clients
          {{- end }}
          resources:
            requests: {{ toJson $requests }}
            limits: {{ toJson $limits }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secret, mountPath: /secret, readOnly: true}
            {{- if $tls }}
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- end }}
      volumes:
        - name: secret
          secret:
            secretName: {{ include "cloakroom.secret" . | quote }}
            items: [{key: cluster, path: cluster}]
            defaultMode: 0440  # the server refuses a file that every user can read
        {{- if $tls }}
        - name: tls
          secret: {secretName: {{ include "cloakroom.tlsSecret" . | quote }}, defaultMode: 0440}
        {{- end }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ .Values.persistence.size }}}}
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
  {{- else }}
        - {name: data, emptyDir: {}}
  {{- end }}
