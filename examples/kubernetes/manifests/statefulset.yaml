apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: chronos
  labels: {app: chronos}
spec:
  serviceName: chronos
  replicas: 3 # odd, and CHRONOS_REPLICAS below
  # An update deletes a pod only while all are ready. With Parallel it would also do so
  # while another one is down, and two of three are the majority.
  podManagementPolicy: OrderedReady
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: 10
  selector:
    matchLabels: {app: chronos}
  template:
    metadata:
      labels: {app: chronos}
    spec:
      automountServiceAccountToken: false # it asks nothing of the API server
      terminationGracePeriodSeconds: 60 # more than notice, drain and stuck in main.go
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity: # a machine that dies takes one vote with it, not two
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: chronos}
      containers:
        - name: chronos
          image: registry.example.com/chronos:1
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: CHRONOS_REPLICAS, value: "3"}
            - {name: CHRONOS_SERVICE, value: chronos}
            - {name: CHRONOS_CLUSTER_ID, value: example}
            - {name: CHRONOS_CLUSTER_PORT, value: "7946"}
            - {name: CHRONOS_HTTP_PORT, value: "8080"}
            - {name: CHRONOS_VOLUME, value: /var/lib/chronos}
            - {name: CHRONOS_TLS, value: /etc/chronos/tls}
          ports:
            - {name: cluster, containerPort: 7946}
            - {name: http, containerPort: 8080}
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            failureThreshold: 3
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            failureThreshold: 1
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 512Mi}
          volumeMounts:
            - {name: data, mountPath: /var/lib/chronos}
            - {name: tls, mountPath: /etc/chronos/tls, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: chronos-tls, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOncePod] # a directory belongs to one process
        resources:
          requests: {storage: 2Gi}
