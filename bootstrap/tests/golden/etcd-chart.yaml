# A StatefulSet in the shape of Bitnami's chart, with a root password and peer TLS.
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: orders, namespace: shop }
spec:
  serviceName: orders-headless
  replicas: 3
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: orders } }
  template:
    metadata: { labels: { app: orders } }
    spec:
      securityContext: { fsGroup: 1001 }
      containers:
        - name: etcd
          image: docker.io/bitnami/etcd:3.5.21-debian-12-r0
          securityContext: { runAsUser: 1001, runAsGroup: 1001, runAsNonRoot: true }
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: ETCD_NAME, value: $(POD) }
            - { name: ETCD_DATA_DIR, value: /bitnami/etcd/data }
            - { name: ALLOW_NONE_AUTHENTICATION, value: "no" }
            - { name: ETCD_ROOT_PASSWORD, valueFrom: { secretKeyRef: { name: orders, key: password } } }
            - { name: ETCD_LISTEN_PEER_URLS, value: "https://0.0.0.0:2380" }
            - name: ETCD_INITIAL_ADVERTISE_PEER_URLS
              value: https://$(POD).orders-headless.shop.svc.cluster.local:2380
            - { name: ETCD_PEER_CERT_FILE, value: /certs/cert.pem }
            - { name: ETCD_PEER_KEY_FILE, value: /certs/key.pem }
            - { name: ETCD_PEER_TRUSTED_CA_FILE, value: /certs/ca.crt }
          readinessProbe: { exec: { command: [/opt/bitnami/scripts/etcd/healthcheck.sh] } }
          volumeMounts:
            - { name: data, mountPath: /bitnami/etcd }
            - { name: certs, mountPath: /certs/ }
      volumes:
        - { name: certs, secret: { secretName: orders-peers } }
  volumeClaimTemplates:
    - metadata: { name: data }
