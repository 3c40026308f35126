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
metadata:
  name: orders
  annotations:
    pilotmesh.io/injected: |
      {"version":1,"changes":[{"at":["metadata","annotations"],"made":true},{"at":["spec","updateStrategy"],"place":3,"was":{"type":"RollingUpdate"}},{"at":["spec","persistentVolumeClaimRetentionPolicy"]},{"at":["spec","template","spec","serviceAccountName"],"wrote":"orders-pilot"},{"at":["spec","template","spec","terminationGracePeriodSeconds"],"place":2,"was":120,"wrote":600},{"at":["spec","template","spec","containers",{"name":"server"},"command"]},{"at":["spec","template","spec","containers",{"name":"server"},"args"]},{"at":["spec","template","spec","containers",{"name":"server"},"startupProbe"],"place":3,"was":{"tcpSocket":{"port":9200}}},{"at":["spec","template","spec","containers",{"name":"server"},"readinessProbe"],"place":4,"was":{"tcpSocket":{"port":9200}}},{"at":["spec","template","spec","containers",{"name":"server"},"env",{"name":"POD_UID"}]},{"at":["spec","template","spec","containers",{"name":"server"},"volumeMounts",{"mountPath":"/pilot-bin"}]},{"at":["spec","template","spec","containers",{"name":"server"},"volumeMounts",{"mountPath":"/var/run/pilot"}]},{"at":["spec","template","spec","initContainers",{"name":"pilot-install"}],"wrote":{"name":"pilot-install","image":"registry.example/pilot:0.5.0","args":["install","/pilot-bin"],"resources":{"requests":{"cpu":"20m","memory":"32Mi"},"limits":{"memory":"128Mi"}},"securityContext":{"allowPrivilegeEscalation":false,"readOnlyRootFilesystem":true,"capabilities":{"drop":["ALL"]},"runAsUser":1000},"volumeMounts":[{"name":"pilot-bin","mountPath":"/pilot-bin"}]}},{"at":["spec","template","spec","initContainers",{"name":"pilot"}],"wrote":{"name":"pilot","image":"registry.example/pilot:0.5.0","restartPolicy":"Always","args":["agent","--set=orders","--claim-template=orders","--data-dir=/usr/share/opensearch/data","--state-dir=/usr/share/opensearch/data/pilot","--launcher-socket=/var/run/pilot/launcher.sock","--policy=/etc/pilot/policy/policy.yaml","--keys=/etc/pilot/keys","--seed=orders-headless:7302","--database=opensearch","--client-port=9200","--config-dir=/var/run/pilot/config","--cluster-name=shop-search"],"env":[{"name":"POD_NAME","valueFrom":{"fieldRef":{"fieldPath":"metadata.name"}}},{"name":"POD_NAMESPACE","valueFrom":{"fieldRef":{"fieldPath":"metadata.namespace"}}},{"name":"POD_UID","valueFrom":{"fieldRef":{"fieldPath":"metadata.uid"}}},{"name":"POD_IP","valueFrom":{"fieldRef":{"fieldPath":"status.podIP"}}}],"ports":[{"name":"pilot","containerPort":7300},{"name":"stream","containerPort":7301},{"name":"gossip","containerPort":7302,"protocol":"UDP"}],"startupProbe":{"httpGet":{"path":"/startupz","port":"pilot"},"periodSeconds":1,"failureThreshold":120},"livenessProbe":{"httpGet":{"path":"/livez","port":"pilot"},"periodSeconds":10,"timeoutSeconds":5,"failureThreshold":3},"readinessProbe":{"httpGet":{"path":"/readyz","port":"pilot"},"periodSeconds":2,"failureThreshold":2},"resources":{"requests":{"cpu":"20m","memory":"32Mi"},"limits":{"memory":"128Mi"}},"securityContext":{"allowPrivilegeEscalation":false,"readOnlyRootFilesystem":true,"capabilities":{"drop":["ALL"]},"runAsUser":1000},"volumeMounts":[{"name":"orders","mountPath":"/usr/share/opensearch/data"},{"name":"pilot-run","mountPath":"/var/run/pilot"},{"name":"pilot-policy","mountPath":"/etc/pilot/policy","readOnly":true},{"name":"pilot-keys","mountPath":"/etc/pilot/keys","readOnly":true},{"name":"pilot-token","mountPath":"/var/run/secrets/kubernetes.io/serviceaccount","readOnly":true}]}},{"at":["spec","template","spec","volumes",{"name":"pilot-bin"}],"wrote":{"name":"pilot-bin","emptyDir":{}}},{"at":["spec","template","spec","volumes",{"name":"pilot-run"}],"wrote":{"name":"pilot-run","emptyDir":{}}},{"at":["spec","template","spec","volumes",{"name":"pilot-policy"}],"wrote":{"name":"pilot-policy","configMap":{"name":"orders-policy"}}},{"at":["spec","template","spec","volumes",{"name":"pilot-keys"}],"wrote":{"name":"pilot-keys","secret":{"secretName":"orders-mesh-keys","defaultMode":288}}},{"at":["spec","template","spec","volumes",{"name":"pilot-token"}],"wrote":{"name":"pilot-token","projected":{"sources":[{"serviceAccountToken":{"path":"token","expirationSeconds":3607}},{"configMap":{"name":"kube-root-ca.crt","items":[{"key":"ca.crt","path":"ca.crt"}]}},{"downwardAPI":{"items":[{"path":"namespace","fieldRef":{"fieldPath":"metadata.namespace"}}]}}]}}}]}
spec:
  serviceName: orders-headless
  replicas: 3
  podManagementPolicy: Parallel
  updateStrategy:
    type: OnDelete
  selector:
    matchLabels:
      app: orders
  template:
    metadata:
      labels:
        app: orders
    spec:
      securityContext:
        fsGroup: 1000
        runAsUser: 1000
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 600
      initContainers:
        - name: configfile
          image: opensearchproject/opensearch:2.19.6
          command:
            - cp
            - /from/opensearch.yml
            - /to
          volumeMounts:
            - name: config
              mountPath: /from
            - name: config-copy
              mountPath: /to
        # Copies the pilot binary to a shared volume, so that the database image needs no changes.
        - name: pilot-install
          image: registry.example/pilot:0.5.0
          args:
            - install
            - /pilot-bin
          resources:
            requests:
              cpu: 20m
              memory: 32Mi
            limits:
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
            runAsUser: 1000
          volumeMounts:
            - name: pilot-bin
              mountPath: /pilot-bin
        # A native sidecar: it starts before the database and stops after it.
        - name: pilot
          image: registry.example/pilot:0.5.0
          restartPolicy: Always
          args:
            - agent
            - --set=orders
            - --claim-template=orders
            - --data-dir=/usr/share/opensearch/data
            - --state-dir=/usr/share/opensearch/data/pilot
            - --launcher-socket=/var/run/pilot/launcher.sock
            - --policy=/etc/pilot/policy/policy.yaml
            - --keys=/etc/pilot/keys
            - --seed=orders-headless:7302
            - --database=opensearch
            - --client-port=9200
            - --config-dir=/var/run/pilot/config
            - --cluster-name=shop-search
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: POD_UID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.uid
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
          ports:
            - name: pilot
              containerPort: 7300
            - name: stream
              containerPort: 7301
            - name: gossip
              containerPort: 7302
              protocol: UDP
          # Checks only the pilot, because the database container starts after this probe succeeds.
          startupProbe:
            httpGet:
              path: /startupz
              port: pilot
            periodSeconds: 1
            failureThreshold: 120
          livenessProbe:
            httpGet:
              path: /livez
              port: pilot
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          # Ready when the database is serving as a member of the cluster.
          readinessProbe:
            httpGet:
              path: /readyz
              port: pilot
            periodSeconds: 2
            failureThreshold: 2
          resources:
            requests:
              cpu: 20m
              memory: 32Mi
            limits:
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
            runAsUser: 1000
          volumeMounts:
            - name: orders
              mountPath: /usr/share/opensearch/data
            - name: pilot-run
              mountPath: /var/run/pilot
            - name: pilot-policy
              mountPath: /etc/pilot/policy
              readOnly: true
            - name: pilot-keys
              mountPath: /etc/pilot/keys
              readOnly: true
            - name: pilot-token
              mountPath: /var/run/secrets/kubernetes.io/serviceaccount
              readOnly: true
      containers:
        - name: server
          image: opensearchproject/opensearch:2.19.6
          securityContext:
            runAsUser: 1000
          startupProbe: null
          readinessProbe: null
          env:
            - name: node.name
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: cluster.name
              value: shop-search
            - name: cluster.initial_master_nodes
              value: orders-0,orders-1,orders-2,
            - name: discovery.seed_hosts
              value: orders-headless
            - name: node.roles
              value: master,ingest,data,
            - name: OPENSEARCH_JAVA_OPTS
              value: -Xmx512M -Xms512M
            - name: DISABLE_SECURITY_PLUGIN
              value: "true"
            - name: POD_UID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.uid
          volumeMounts:
            - name: orders
              mountPath: /usr/share/opensearch/data
            - name: config-copy
              mountPath: /usr/share/opensearch/config/opensearch.yml
              subPath: opensearch.yml
            - name: pilot-bin
              mountPath: /pilot-bin
              readOnly: true
            - name: pilot-run
              mountPath: /var/run/pilot
          command:
            - /pilot-bin/pilot
          args:
            - launch
            - --socket=/var/run/pilot/launcher.sock
            - --state-dir=/usr/share/opensearch/data/launcher
            - --grace=600s
            - --files-under=/var/run/pilot
      volumes:
        - name: config
          configMap:
            name: orders-config
        - name: config-copy
          emptyDir: {}
        - name: pilot-bin
          emptyDir: {}
        - name: pilot-run
          emptyDir: {}
        - name: pilot-policy
          configMap:
            name: orders-policy
        - name: pilot-keys
          secret:
            secretName: orders-mesh-keys
            defaultMode: 288
        - name: pilot-token
          projected:
            sources:
              - serviceAccountToken:
                  path: token
                  expirationSeconds: 3607
              - configMap:
                  name: kube-root-ca.crt
                  items:
                    - key: ca.crt
                      path: ca.crt
              - downwardAPI:
                  items:
                    - path: namespace
                      fieldRef:
                        fieldPath: metadata.namespace
      serviceAccountName: orders-pilot
  volumeClaimTemplates:
    - metadata:
        name: orders
      spec:
        accessModes:
          - ReadWriteOnce
        resources:
          requests:
            storage: 8Gi
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
