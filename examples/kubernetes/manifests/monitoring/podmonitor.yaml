# For the Prometheus Operator. Add the labels that the podMonitorSelector of your Prometheus asks for.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: chronos
  labels: {app: chronos}
spec:
  jobLabel: app # gives job="chronos", so that ChronosDown also fires for a pod that has never answered
  selector:
    matchLabels: {app: chronos}
  podMetricsEndpoints:
    - port: http
