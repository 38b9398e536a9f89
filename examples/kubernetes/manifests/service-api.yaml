# The address for chronosclient: http://chronos-api. It balances over the pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: chronos-api
  labels: {app: chronos}
spec:
  selector: {app: chronos}
  ports:
    - name: http
      port: 80
      targetPort: api
