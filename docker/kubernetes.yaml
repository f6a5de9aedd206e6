# A cluster of four nodes, which make two shards. Clients use the service `cloakroom-clients`, which
# leads to any node. Put the image where your Kubernetes finds it, and make the secrets first:
#
#   kubectl create secret generic cloakroom \
#     --from-file=password=<(printf %s "$(openssl rand -hex 16)") \
#     --from-file=cluster=<(openssl rand -hex 32)
#   kubectl apply -f docker/kubernetes.yaml
#   kubectl exec cloakroom-0 -- cloakroom-cli cluster create  # only once, when the pod runs
#   kubectl exec cloakroom-0 -- cloakroom-cli cluster status
#
# Two more nodes make a third shard:
#
#   kubectl scale statefulset cloakroom --replicas 6
#
# Before you take nodes away, remove the last ones from the cluster, so that others get their data:
#
#   kubectl exec cloakroom-0 -- cloakroom-cli cluster remove cloakroom-5.cloakroom:6379
#   kubectl exec cloakroom-0 -- cloakroom-cli cluster remove cloakroom-4.cloakroom:6379
#   kubectl scale statefulset cloakroom --replicas 4
#   kubectl delete pvc data-cloakroom-4 data-cloakroom-5  # with their old data they could not return
#
# No test applies this file, because that needs a Kubernetes. So probes, volumes and the spreading of
# the pods are untried. The arguments of the server were tried without it.
apiVersion: v1
kind: Service
metadata: {name: cloakroom}
spec:
  clusterIP: None  # it only names the pods
  publishNotReadyAddresses: true  # they are ready only when they have found each other
  selector: {app: cloakroom}
  ports: [{name: redis, port: 6379}, {name: aware, port: 7379}, {name: nodes, port: 16379}]
---
apiVersion: v1
kind: Service
metadata: {name: cloakroom-clients}
spec:
  selector: {app: cloakroom}
  ports: [{name: redis, port: 6379}, {name: aware, port: 7379}]  # 7379: if they know Redis Cluster
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: cloakroom}
spec:
  maxUnavailable: 1  # two could be all nodes of a shard
  selector: {matchLabels: {app: cloakroom}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: cloakroom}
spec:
  serviceName: cloakroom
  replicas: 4
  podManagementPolicy: Parallel  # a node is not ready alone, so none may wait for another one
  minReadySeconds: 10  # after a restart, until it can take over again
  selector: {matchLabels: {app: cloakroom}}
  template:
    metadata:
      labels: {app: cloakroom}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9121"}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: cloakroom}}
      containers:
        - name: cloakroom
          image: cloakroom
          imagePullPolicy: IfNotPresent
          args: ["--requirepass", "$(REDISCLI_AUTH)", "--maxmemory", "1gb", "--cluster-enabled", "yes",
                 "--cluster-secret-file", "/secret/cluster",
                 "--cluster-announce-hostname", "$(POD_NAME).cloakroom",
                 "--cluster-zone", "$(NODE_NAME)",  # copies and votes spread over the machines
                 "--cluster-join", "cloakroom-0.cloakroom:16379", "cloakroom-1.cloakroom:16379",
                 "cloakroom-2.cloakroom:16379"]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: REDISCLI_AUTH  # for cloakroom-cli, too
              valueFrom: {secretKeyRef: {name: cloakroom, key: password}}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: aware, containerPort: 7379}
            - {name: nodes, containerPort: 16379}
            - {name: admin, containerPort: 9121}
          startupProbe:  # not /readyz: a restart does not help a node that waits for others
            httpGet: {path: /healthz, port: admin}
            periodSeconds: 2
            failureThreshold: 900
          readinessProbe:  # a rollout stops the next node only when this one is in step
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: admin}
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: "1", memory: 1536Mi}
            limits: {memory: 1536Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secret, mountPath: /secret, readOnly: true}
      volumes:
        - name: secret
          secret:
            secretName: cloakroom
            items: [{key: cluster, path: cluster}]
            defaultMode: 0440  # the server refuses a file that every user can read
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
