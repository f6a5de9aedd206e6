{{- $name := include "cloakroom.name" . -}}
{{- $service := .Values.service | default dict -}}
{{- $annotations := dict -}}
{{- with include "cloakroom.accountNames" . }}{{ $annotations = dict "cloakroom/accounts" . }}{{ end -}}
{{- /* Tells secrets.yaml that the release is no longer one of 0.6.0 or earlier. */ -}}
{{- if not (include "cloakroom.offline" .) }}{{ $_ := set $annotations "cloakroom/secrets" "hook" }}{{ end -}}
apiVersion: v1
kind: Service
{{ include "cloakroom.metadata" (dict "root" . "name" $name "annotations" $annotations) }}
spec:
  clusterIP: None  # it only names the pods
  publishNotReadyAddresses: true  # pods must discover each other to become ready
  selector: {app: {{ $name }}}
  ports: [{name: redis, port: 6379}, {name: aware, port: 7379}, {name: nodes, port: 16379}]
---
apiVersion: v1
kind: Service
{{ include "cloakroom.metadata" (dict "root" . "name" (printf "%s-clients" $name) "annotations" $service.annotations) }}
spec:
  {{- if has $service.type (list "NodePort" "LoadBalancer") }}
  type: {{ $service.type }}
  {{- end }}
  {{- with $service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector: {app: {{ $name }}}
  {{- if (.Values.restore).enabled }}
  ports: [{name: redis, port: 6379, targetPort: 6379}, {name: aware, port: 7379, targetPort: 7379}]  # no pod listens there
  {{- else }}
  ports:  # a witness has no ports with these names, so it gets no clients
    - {name: redis, port: 6379, targetPort: redis}
    - {name: aware, port: 7379, targetPort: aware}  # for cluster-aware clients
  {{- end }}
