# Three members in the shape of Bitnami's chart, without an arbiter. The test initiates the replica set and creates its users.
apiVersion: v1
kind: ConfigMap
metadata: { name: orders-scripts, namespace: shop }
data:
  setup.sh: |
    #!/bin/bash
    export MONGODB_REPLICA_SET_MODE=primary
    exec /opt/bitnami/scripts/mongodb/entrypoint.sh /opt/bitnami/scripts/mongodb/run.sh
  ping-mongodb.sh: |
    #!/bin/bash
    exec 3<>/dev/tcp/127.0.0.1/27017
---
apiVersion: v1
kind: Service
metadata: { name: orders-headless, namespace: shop }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: mongodb, app.kubernetes.io/instance: orders }
  ports:
    - { name: mongodb, port: 27017, targetPort: mongodb }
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
    matchLabels: { app.kubernetes.io/name: mongodb, app.kubernetes.io/instance: orders }
  template:
    metadata:
      labels: { app.kubernetes.io/name: mongodb, app.kubernetes.io/instance: orders }
    spec:
      automountServiceAccountToken: false
      securityContext: { fsGroup: 1001, fsGroupChangePolicy: Always }
      containers:
        - name: mongodb
          image: IMAGE
          command: [/scripts/setup.sh]
          securityContext:
            runAsUser: 1001
            runAsGroup: 1001
            runAsNonRoot: true
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
            seccompProfile: { type: RuntimeDefault }
          env:
            - { name: BITNAMI_DEBUG, value: "false" }
            - { name: MY_POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: MY_POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: K8S_SERVICE_NAME, value: orders-headless }
            - name: MONGODB_INITIAL_PRIMARY_HOST
              value: orders-0.$(K8S_SERVICE_NAME).$(MY_POD_NAMESPACE).svc.cluster.local
            - name: MONGODB_ADVERTISED_HOSTNAME
              value: $(MY_POD_NAME).$(K8S_SERVICE_NAME).$(MY_POD_NAMESPACE).svc.cluster.local
            - { name: MONGODB_REPLICA_SET_NAME, value: rs0 }
            - { name: MONGODB_REPLICA_SET_KEY, valueFrom: { secretKeyRef: { name: orders-key, key: key } } }
            - { name: MONGODB_ROOT_USER, value: admin }
            - { name: MONGODB_ROOT_PASSWORD, valueFrom: { secretKeyRef: { name: orders-admin, key: password } } }
            - { name: ALLOW_EMPTY_PASSWORD, value: "no" }
            - { name: MONGODB_PORT_NUMBER, value: "27017" }
            - { name: MONGODB_ENABLE_IPV6, value: "no" }
            - { name: MONGODB_ENABLE_DIRECTORY_PER_DB, value: "no" }
            - { name: MONGODB_EXTRA_FLAGS, value: --wiredTigerCacheSizeGB=0.25 --oplogSize=200 }
          ports:
            - { name: mongodb, containerPort: 27017 }
          readinessProbe:
            exec: { command: [/scripts/ping-mongodb.sh] }
            initialDelaySeconds: 5
            periodSeconds: 3
            timeoutSeconds: 10
          livenessProbe:
            exec: { command: [/scripts/ping-mongodb.sh] }
            initialDelaySeconds: 60
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 6
          resources:
            requests: { cpu: 10m, memory: 256Mi }
            limits: { memory: 1Gi }
          volumeMounts:
            - { name: datadir, mountPath: /bitnami/mongodb }
            - { name: scripts, mountPath: /scripts }
            - { name: empty-dir, mountPath: /tmp, subPath: tmp-dir }
            - { name: empty-dir, mountPath: /opt/bitnami/mongodb/conf, subPath: app-conf-dir }
            - { name: empty-dir, mountPath: /opt/bitnami/mongodb/tmp, subPath: app-tmp-dir }
            - { name: empty-dir, mountPath: /opt/bitnami/mongodb/logs, subPath: app-logs-dir }
      volumes:
        - { name: empty-dir, emptyDir: {} }
        - { name: scripts, configMap: { name: orders-scripts, defaultMode: 493 } }
  volumeClaimTemplates:
    - metadata: { name: datadir }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 1Gi } }
