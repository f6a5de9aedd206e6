{{- $name := include "cloakroom.name" . -}}
apiVersion: v1
kind: Service
metadata: {name: {{ $name }}}
spec:
  clusterIP: None  # it only names the pods
  publishNotReadyAddresses: true  # pods must discover each other to become ready
  selector: {app: {{ $name }}}
  ports: [{name: redis, port: 6379}, {name: aware, port: 7379}, {name: nodes, port: 16379}]
---
apiVersion: v1
kind: Service
metadata: {name: {{ $name }}-clients}
spec:
  selector: {app: {{ $name }}}
  ports: [{name: redis, port: 6379}, {name: aware, port: 7379}]  # 7379: for cluster-aware clients
