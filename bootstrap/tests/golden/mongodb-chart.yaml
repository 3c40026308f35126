# A replica set in the shape of Bitnami's chart, with passwords and an arbiter.
apiVersion: v1
kind: ConfigMap
metadata: { name: orders-scripts, namespace: shop }
data:
  setup.sh: |
    #!/bin/bash
    . /opt/bitnami/scripts/mongodb-env.sh
    # The first pod doesn't wait for the others.
    primary=$(mongosh --eval 'db.hello()' | awk -F\' '/primary:/ {print $2}')
    if [[ "$MY_POD_NAME" = orders-0 ]]; then
      export MONGODB_REPLICA_SET_MODE=primary
    else
      export MONGODB_REPLICA_SET_MODE=secondary
      export MONGODB_INITIAL_PRIMARY_ROOT_PASSWORD="$MONGODB_ROOT_PASSWORD"
      export MONGODB_ROOT_PASSWORD=""
    fi
    exec /opt/bitnami/scripts/mongodb/entrypoint.sh /opt/bitnami/scripts/mongodb/run.sh
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: orders, namespace: shop }
spec:
  serviceName: orders-headless
  replicas: 2
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: orders }
  template:
    metadata:
      labels: { app: orders }
    spec:
      securityContext: { fsGroup: 1001 }
      containers:
        - name: mongodb
          image: docker.io/bitnami/mongodb:8.0.13-debian-12-r0
          command: [/scripts/setup.sh]
          securityContext: { runAsUser: 1001 }
          env:
            - { name: MY_POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: MY_POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: MONGODB_INITIAL_PRIMARY_HOST, value: orders-0.orders-headless.shop.svc.cluster.local }
            - { name: MONGODB_ADVERTISED_HOSTNAME, value: $(MY_POD_NAME).orders-headless.$(MY_POD_NAMESPACE).svc.cluster.local }
            - { name: MONGODB_REPLICA_SET_NAME, value: rs0 }
            - { name: MONGODB_ROOT_PASSWORD, valueFrom: { secretKeyRef: { name: orders, key: root-password } } }
            - { name: MONGODB_REPLICA_SET_KEY, valueFrom: { secretKeyRef: { name: orders, key: set-key } } }
            - { name: MONGODB_ENABLE_DIRECTORY_PER_DB, value: "yes" }
            - { name: MONGODB_EXTRA_FLAGS, value: --wiredTigerCacheSizeGB=0.5 }
          volumeMounts:
            - { name: datadir, mountPath: /bitnami/mongodb }
            - { name: scripts, mountPath: /scripts/setup.sh, subPath: setup.sh }
      volumes:
        - { name: scripts, configMap: { name: orders-scripts } }
  volumeClaimTemplates:
    - metadata: { name: datadir }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: orders-arbiter, namespace: shop }
spec:
  serviceName: orders-arbiter-headless
  template:
    spec:
      containers:
        - name: mongodb-arbiter
          image: docker.io/bitnami/mongodb:8.0.13-debian-12-r0
          env:
            - { name: MONGODB_REPLICA_SET_MODE, value: arbiter }
            - { name: MONGODB_REPLICA_SET_NAME, value: rs0 }
            - { name: MONGODB_INITIAL_PRIMARY_HOST, value: orders-0.orders-headless.shop.svc.cluster.local }
