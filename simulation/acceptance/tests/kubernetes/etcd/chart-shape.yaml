# Three members in the shape of Bitnami's chart, with a root password and JWT tokens, and without the hooks that remove members.
apiVersion: v1
kind: Service
metadata: { name: orders-headless, namespace: shop }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: etcd, app.kubernetes.io/instance: orders }
  ports:
    - { name: client, port: 2379, targetPort: client }
    - { name: peer, port: 2380, targetPort: peer }
---
apiVersion: v1
kind: Service
metadata: { name: orders, namespace: shop }
spec:
  selector: { app.kubernetes.io/name: etcd, app.kubernetes.io/instance: orders }
  ports:
    - { name: client, port: 2379, targetPort: client }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: orders, namespace: shop }
spec:
  serviceName: orders-headless
  replicas: 3
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate }
  selector:
    matchLabels: { app.kubernetes.io/name: etcd, app.kubernetes.io/instance: orders }
  template:
    metadata:
      labels: { app.kubernetes.io/name: etcd, app.kubernetes.io/instance: orders }
    spec:
      automountServiceAccountToken: false
      securityContext: { fsGroup: 1001 }
      containers:
        - name: etcd
          image: IMAGE
          securityContext:
            runAsUser: 1001
            runAsGroup: 1001
            runAsNonRoot: true
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
            seccompProfile: { type: RuntimeDefault }
          env:
            - { name: MY_POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: ETCD_ON_K8S, value: "yes" }
            - { name: ETCD_START_FROM_SNAPSHOT, value: "no" }
            - { name: ETCD_DISASTER_RECOVERY, value: "no" }
            - { name: ETCD_NAME, value: $(MY_POD_NAME) }
            - { name: ETCD_DATA_DIR, value: /bitnami/etcd/data }
            - { name: ALLOW_NONE_AUTHENTICATION, value: "no" }
            - { name: ETCD_ROOT_PASSWORD, valueFrom: { secretKeyRef: { name: orders-root, key: password } } }
            - name: ETCD_AUTH_TOKEN
              value: jwt,priv-key=/opt/bitnami/etcd/certs/token/jwt-token.pem,sign-method=RS256,ttl=10m
            - { name: ETCD_LISTEN_CLIENT_URLS, value: "http://0.0.0.0:2379" }
            - name: ETCD_ADVERTISE_CLIENT_URLS
              value: http://$(MY_POD_NAME).orders-headless.shop.svc.cluster.local:2379,http://orders.shop.svc.cluster.local:2379
            - { name: ETCD_LISTEN_PEER_URLS, value: "http://0.0.0.0:2380" }
            - name: ETCD_INITIAL_ADVERTISE_PEER_URLS
              value: http://$(MY_POD_NAME).orders-headless.shop.svc.cluster.local:2380
            - { name: ETCD_INITIAL_CLUSTER_TOKEN, value: orders }
            - { name: ETCD_INITIAL_CLUSTER_STATE, value: new }
            - name: ETCD_INITIAL_CLUSTER
              value: "orders-0=http://orders-0.orders-headless.shop.svc.cluster.local:2380,\
                orders-1=http://orders-1.orders-headless.shop.svc.cluster.local:2380,\
                orders-2=http://orders-2.orders-headless.shop.svc.cluster.local:2380"
            - { name: ETCD_CLUSTER_DOMAIN, value: orders-headless.shop.svc.cluster.local }
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
          # The official image has no such script, so neither probe may outlive the adoption.
          readinessProbe:
            exec: { command: [/opt/bitnami/scripts/etcd/healthcheck.sh] }
            periodSeconds: 5
            timeoutSeconds: 15
            failureThreshold: 5
          livenessProbe:
            exec: { command: [/opt/bitnami/scripts/etcd/healthcheck.sh] }
            initialDelaySeconds: 60
            periodSeconds: 30
            timeoutSeconds: 15
            failureThreshold: 5
          resources:
            requests: { cpu: 10m, memory: 64Mi }
            limits: { memory: 512Mi }
          volumeMounts:
            - { name: data, mountPath: /bitnami/etcd }
            - { name: scratch, mountPath: /tmp }
            - { name: token, mountPath: /opt/bitnami/etcd/certs/token/, readOnly: true }
      volumes:
        - { name: scratch, emptyDir: {} }
        - { name: token, secret: { secretName: orders-jwt-token, defaultMode: 256 } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 1Gi } }
