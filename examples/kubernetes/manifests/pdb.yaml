# Draining machines evicts only one pod at a time, so the cluster keeps its quorum.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: chronos
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: chronos}
