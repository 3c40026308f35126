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
    - { name: mysql, port: 3306 }
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: orders-config
  namespace: shop
data:
  tuning.cnf: |
    [mysqld]
    max_connections = 300
    long_query_time = 2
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
        - name: mysql
          image: mysql:8.4.10
          args: [--character-set-server=utf8mb4]
          env:
            - { name: MYSQL_ROOT_PASSWORD, valueFrom: { secretKeyRef: { name: orders, key: root-password } } }
            - { name: MYSQL_DATABASE, value: orders }
            - { name: MYSQL_USER, value: shop }
            - { name: MYSQL_PASSWORD, valueFrom: { secretKeyRef: { name: orders, key: password } } }
          resources:
            limits: { memory: 4Gi }
          volumeMounts:
            - { name: data, mountPath: /var/lib/mysql }
            - { name: config, mountPath: /etc/mysql/conf.d }
      volumes:
        - { name: config, configMap: { name: orders-config } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 50Gi } }
