# Only Chronos pods reach the cluster port, and only pods with the label chronos-client reach the API.
# The probes and metrics are open to all, because Prometheus may run in any namespace.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: chronos
spec:
  podSelector:
    matchLabels: {app: chronos}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app: chronos}
      ports:
        - port: cluster
    - ports:
        - port: http
    - from:
        - podSelector:
            matchLabels: {chronos-client: "true"}
      ports:
        - port: api
