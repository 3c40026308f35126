# An ordinary single server without pilots, as input for `pilot inject` and `pilot inject --adopt`.
apiVersion: v1
kind: Service
metadata:
  name: orders
  namespace: shop
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: orders }
  ports:
    - { name: postgresql, port: 5432 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: orders
  namespace: shop
spec:
  serviceName: orders
  replicas: 1
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: orders }
  template:
    metadata:
      labels: { app: orders }
    spec:
      containers:
        - name: postgres
          image: postgres:18.6
          args: [-c, max_connections=200]
          env:
            - { name: POSTGRES_DB, value: orders }
            - { name: POSTGRES_USER, value: shop }
            - { name: POSTGRES_PASSWORD, valueFrom: { secretKeyRef: { name: orders, key: password } } }
          resources:
            limits: { memory: 4Gi }
          volumeMounts:
            - { name: data, mountPath: /var/lib/postgresql }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 50Gi } }
