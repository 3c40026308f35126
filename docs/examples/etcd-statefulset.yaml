# An ordinary three-member etcd without pilots, as input for `pilot inject` and `pilot inject --adopt`.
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
    - { name: client, port: 2379 }
    - { name: peer, port: 2380 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: orders
  namespace: shop
spec:
  serviceName: orders
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: orders }
  template:
    metadata:
      labels: { app: orders }
    spec:
      containers:
        - name: etcd
          image: gcr.io/etcd-development/etcd:v3.6.16
          command: [etcd]
          args:
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/etcd
            - --listen-client-urls=http://0.0.0.0:2379
            - --listen-peer-urls=http://0.0.0.0:2380
            - --advertise-client-urls=http://$(POD_NAME).orders.shop.svc:2379
            - --initial-advertise-peer-urls=http://$(POD_NAME).orders.shop.svc:2380
            - --initial-cluster=orders-0=http://orders-0.orders.shop.svc:2380,orders-1=http://orders-1.orders.shop.svc:2380,orders-2=http://orders-2.orders.shop.svc:2380
            - --snapshot-count=20000
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
          volumeMounts:
            - { name: data, mountPath: /var/lib/etcd }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 20Gi } }
