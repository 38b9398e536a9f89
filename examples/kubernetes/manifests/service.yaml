# Headless: its name has the address of every pod, and it balances
# nothing. Pods that are not ready are in it, too: to become ready they have to
# find each other.
apiVersion: v1
kind: Service
metadata:
  name: chronos
  labels: {app: chronos}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: chronos}
  ports:
    - name: cluster
      port: 7946
      targetPort: cluster
