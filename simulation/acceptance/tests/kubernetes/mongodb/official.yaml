# Three members on the official image, with a key file. The test initiates the replica set and creates its users.
apiVersion: v1
kind: Service
metadata: { name: orders-headless, namespace: shop }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: mongodb, app.kubernetes.io/instance: orders }
  ports:
    - { name: mongodb, port: 27017 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: orders, namespace: shop }
spec:
  serviceName: orders-headless
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app.kubernetes.io/name: mongodb, app.kubernetes.io/instance: orders }
  template:
    metadata:
      labels: { app.kubernetes.io/name: mongodb, app.kubernetes.io/instance: orders }
    spec:
      securityContext:
        runAsUser: 999
        runAsGroup: 999
        runAsNonRoot: true
        fsGroup: 999
        seccompProfile: { type: RuntimeDefault }
      initContainers:
        # mongod refuses a key file that its group can read, as it can in a Secret's volume.
        - name: copy-key
          image: IMAGE
          command: [sh, -c, "cp /secret/key /keys/key && chmod 600 /keys/key"]
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: secret, mountPath: /secret, readOnly: true }
            - { name: keys, mountPath: /keys }
      containers:
        - name: mongodb
          image: IMAGE
          args: [--replSet, rs0, --keyFile, /keys/key, --wiredTigerCacheSizeGB, "0.25", --oplogSize, "200"]
          # With the image's own value, MongoDB 8 refuses to start on Linux 6.19 and later.
          env:
            - { name: GLIBC_TUNABLES, value: glibc.pthread.rseq=1 }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          ports:
            - { name: mongodb, containerPort: 27017 }
          readinessProbe:
            tcpSocket: { port: mongodb }
            initialDelaySeconds: 5
            periodSeconds: 2
          resources:
            requests: { cpu: 10m, memory: 256Mi }
            limits: { memory: 1Gi }
          volumeMounts:
            - { name: data, mountPath: /data/db }
            - { name: keys, mountPath: /keys }
      volumes:
        - { name: keys, emptyDir: {} }
        - { name: secret, secret: { secretName: orders-key } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 1Gi } }
