apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: chronos
  labels: {app: chronos}
spec:
  serviceName: chronos
  replicas: 3
  # No pod is ready before all three exist. And with OrderedReady, a deleted pod would not
  # come back while an earlier one is down, which costs the majority. To change this field of an
  # existing StatefulSet, delete the set with --cascade=orphan, and apply it again.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: 10
  selector:
    matchLabels: {app: chronos}
  template:
    metadata:
      labels: {app: chronos}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "8080"}
    spec:
      automountServiceAccountToken: false # it asks nothing of the API server
      terminationGracePeriodSeconds: 30 # for the drain, the HTTP servers and the last backup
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
            - {name: CHRONOS_PEERS, value: "chronos:7946"}
            - name: CHRONOS_SECRETS # during a rotation, two secrets with a space between them
              valueFrom: {secretKeyRef: {name: chronos, key: secrets}}
            - name: CHRONOS_TOKEN
              valueFrom: {secretKeyRef: {name: chronos, key: token}}
            - name: CHRONOS_CLIENT_TOKEN
              valueFrom: {secretKeyRef: {name: chronos, key: client-token}}
            - name: CHRONOS_ZONE # spreads the votes over machines
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - {name: GOMEMLIMIT, value: 384MiB} # Go does not know the limit of the container
          envFrom:
            - secretRef: {name: chronos-backups} # CHRONOS_BACKUPS, and AWS_… unless the pod has a role
          ports:
            - {name: cluster, containerPort: 7946}
            - {name: http, containerPort: 8080} # probes and metrics
            - {name: api, containerPort: 8082} # for chronosclient
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            failureThreshold: 3
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            failureThreshold: 1
          resources: # for a small service; see docs/performance.md#sizing
            requests: {cpu: 250m, memory: 512Mi}
            limits: {memory: 512Mi}
          volumeMounts:
            - {name: data, mountPath: /var/lib/chronos}
  volumeClaimTemplates: # use block storage, not a network file system
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOncePod] # a directory belongs to one process
        resources:
          requests: {storage: 4Gi}
