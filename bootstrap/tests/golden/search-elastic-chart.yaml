# A running StatefulSet with the features of Elastic's Helm chart that matter to adoption.
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: orders-master, uid: 0b1c }
spec:
  serviceName: orders-master-headless
  replicas: 3
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate, rollingUpdate: { partition: 0 } }
  selector: { matchLabels: { app: orders-master } }
  template:
    metadata: { labels: { app: orders-master } }
    spec:
      securityContext: { fsGroup: 1000, runAsUser: 1000 }
      automountServiceAccountToken: true
      terminationGracePeriodSeconds: 120
      initContainers:
        - name: configure-sysctl
          image: docker.elastic.co/elasticsearch/elasticsearch:8.19.21
          securityContext: { runAsUser: 0, privileged: true }
          command: [sysctl, -w, vm.max_map_count=262144]
      containers:
        - name: elasticsearch
          image: docker.elastic.co/elasticsearch/elasticsearch:8.19.21
          securityContext: { runAsUser: 1000, runAsNonRoot: true, capabilities: { drop: [ALL] } }
          readinessProbe: { exec: { command: [bash, -c, "true"] } }
          env:
            - { name: node.name, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: cluster.initial_master_nodes, value: "orders-master-0,orders-master-1,orders-master-2," }
            - { name: node.roles, value: "master,data,data_content,data_hot,ingest," }
            - { name: discovery.seed_hosts, value: orders-master-headless }
            - { name: cluster.name, value: orders }
            - { name: ELASTIC_PASSWORD, valueFrom: { secretKeyRef: { name: users, key: password } } }
            - { name: xpack.security.enabled, value: "true" }
            - { name: xpack.security.http.ssl.enabled, value: "true" }
          volumeMounts:
            - { name: orders-master, mountPath: /usr/share/elasticsearch/data }
            - { name: certificates, mountPath: /usr/share/elasticsearch/config/certs, readOnly: true }
      volumes:
        - { name: certificates, secret: { secretName: certs } }
  volumeClaimTemplates:
    - metadata: { name: orders-master }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 30Gi } } }
