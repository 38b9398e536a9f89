# The state lives only in the pods: if all end together, new ones restore the newest backup.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: chronos
  labels: {app: chronos}
spec:
  replicas: 3
  strategy: # a new pod has the state before an old one goes, and alone it forms no cluster
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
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
      topologySpreadConstraints: # a machine that dies takes one vote with it, not two
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          matchLabelKeys: [pod-template-hash] # the pods of one release
          labelSelector:
            matchLabels: {app: chronos}
      containers:
        - name: chronos
          image: registry.example.com/chronos:1
          args: [-ephemeral]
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
            requests: {cpu: 250m, memory: 512Mi, ephemeral-storage: 4Gi}
            limits: {memory: 512Mi}
          volumeMounts:
            - {name: data, mountPath: /var/lib/chronos}
      volumes:
        - name: data
          # No sizeLimit, and no limit of ephemeral-storage. The file system shows neither, and all
          # pods have the same state, so the kubelet would evict them together. It also evicts pods when the
          # machine's disk is nearly full, so watch that disk, or use a generic ephemeral volume.
          emptyDir: {}
