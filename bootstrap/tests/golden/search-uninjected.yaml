# A StatefulSet with the features of the official OpenSearch chart's that matter to injection.
apiVersion: v1
kind: ConfigMap
metadata: { name: orders-config }
data:
  opensearch.yml: |
    network.host: 0.0.0.0
---
apiVersion: v1
kind: Service
metadata: { name: orders-headless }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: orders }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: orders }
spec:
  serviceName: orders-headless
  replicas: 3
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate }
  selector: { matchLabels: { app: orders } }
  template:
    metadata: { labels: { app: orders } }
    spec:
      securityContext: { fsGroup: 1000, runAsUser: 1000 }
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 120
      initContainers:
        - name: configfile
          image: opensearchproject/opensearch:2.19.6
          command: [cp, /from/opensearch.yml, /to]
          volumeMounts: [{ name: config, mountPath: /from }, { name: config-copy, mountPath: /to }]
      containers:
        - name: server
          image: opensearchproject/opensearch:2.19.6
          securityContext: { runAsUser: 1000 }
          startupProbe: { tcpSocket: { port: 9200 } }
          readinessProbe: { tcpSocket: { port: 9200 } }
          env:
            - { name: node.name, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: cluster.name, value: shop-search }
            - { name: cluster.initial_master_nodes, value: "orders-0,orders-1,orders-2," }
            - { name: discovery.seed_hosts, value: orders-headless }
            - { name: node.roles, value: "master,ingest,data," }
            - { name: OPENSEARCH_JAVA_OPTS, value: -Xmx512M -Xms512M }
            - { name: DISABLE_SECURITY_PLUGIN, value: "true" }
          volumeMounts:
            - { name: orders, mountPath: /usr/share/opensearch/data }
            - { name: config-copy, mountPath: /usr/share/opensearch/config/opensearch.yml, subPath: opensearch.yml }
      volumes:
        - { name: config, configMap: { name: orders-config } }
        - { name: config-copy, emptyDir: {} }
  volumeClaimTemplates:
    - metadata: { name: orders }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 8Gi } } }
