# The database of the shop.
apiVersion: v1
kind: Service
metadata: { name: orders }   # clients and members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: orders }
  ports: [{ name: cql, port: 9042 }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: orders
  labels:
    app: orders
  annotations:
    pilotmesh.io/injected: |
      {"version":1,"changes":[{"at":["metadata","annotations"],"made":true},{"at":["spec","podManagementPolicy"],"wrote":"Parallel"},{"at":["spec","updateStrategy"],"place":2,"was":{"type":"RollingUpdate","rollingUpdate":{"partition":0}}},{"at":["spec","persistentVolumeClaimRetentionPolicy"]},{"at":["spec","template","spec","serviceAccountName"],"wrote":"orders-pilot"},{"at":["spec","template","spec","automountServiceAccountToken"],"wrote":false},{"at":["spec","template","spec","securityContext"],"made":true},{"at":["spec","template","spec","securityContext","fsGroup"],"wrote":999},{"at":["spec","template","spec","securityContext","fsGroupChangePolicy"],"wrote":"OnRootMismatch"},{"at":["spec","template","spec","containers",{"name":"cassandra"},"command"]},{"at":["spec","template","spec","containers",{"name":"cassandra"},"args"],"place":2,"was":["cassandra","-f","-R"]},{"at":["spec","template","spec","containers",{"name":"cassandra"},"livenessProbe"],"place":6,"was":{"exec":{"command":["nodetool","status"]},"timeoutSeconds":5}},{"at":["spec","template","spec","containers",{"name":"cassandra"},"readinessProbe"],"place":7,"was":{"tcpSocket":{"port":"cql"},"initialDelaySeconds":60}},{"at":["spec","template","spec","containers",{"name":"cassandra"},"lifecycle"],"place":5,"was":{"preStop":{"exec":{"command":["nodetool","drain"]}}}},{"at":["spec","template","spec","containers",{"name":"cassandra"},"env",{"name":"POD_UID"}]},{"at":["spec","template","spec","containers",{"name":"cassandra"},"securityContext"],"made":true},{"at":["spec","template","spec","containers",{"name":"cassandra"},"securityContext","runAsUser"],"wrote":999},{"at":["spec","template","spec","containers",{"name":"cassandra"},"securityContext","runAsGroup"],"wrote":999},{"at":["spec","template","spec","containers",{"name":"cassandra"},"volumeMounts",{"mountPath":"/pilot-bin"}]},{"at":["spec","template","spec","containers",{"name":"cassandra"},"volumeMounts",{"mountPath":"/var/run/pilot"}]},{"at":["spec","template","spec","initContainers",{"name":"pilot-install"}],"wrote":{"name":"pilot-install","image":"registry.example/pilot:0.5.0","args":["install","/pilot-bin"],"resources":{"requests":{"cpu":"20m","memory":"32Mi"},"limits":{"memory":"128Mi"}},"securityContext":{"allowPrivilegeEscalation":false,"readOnlyRootFilesystem":true,"capabilities":{"drop":["ALL"]},"runAsUser":999,"runAsGroup":999},"volumeMounts":[{"name":"pilot-bin","mountPath":"/pilot-bin"}]}},{"at":["spec","template","spec","initContainers",{"name":"pilot"}],"wrote":{"name":"pilot","image":"registry.example/pilot:0.5.0","restartPolicy":"Always","args":["agent","--set=orders","--claim-template=data","--data-dir=/var/lib/cassandra","--state-dir=/var/lib/cassandra/pilot","--launcher-socket=/var/run/pilot/launcher.sock","--policy=/etc/pilot/policy/policy.yaml","--keys=/etc/pilot/keys","--seed=orders:7302","--database=cassandra","--config-dir=/var/run/pilot/config","--data-center=eu-west","--rack=r1"],"env":[{"name":"POD_NAME","valueFrom":{"fieldRef":{"fieldPath":"metadata.name"}}},{"name":"POD_NAMESPACE","valueFrom":{"fieldRef":{"fieldPath":"metadata.namespace"}}},{"name":"POD_UID","valueFrom":{"fieldRef":{"fieldPath":"metadata.uid"}}},{"name":"POD_IP","valueFrom":{"fieldRef":{"fieldPath":"status.podIP"}}}],"ports":[{"name":"pilot","containerPort":7300},{"name":"stream","containerPort":7301},{"name":"gossip","containerPort":7302,"protocol":"UDP"}],"startupProbe":{"httpGet":{"path":"/startupz","port":"pilot"},"periodSeconds":1,"failureThreshold":120},"livenessProbe":{"httpGet":{"path":"/livez","port":"pilot"},"periodSeconds":10,"timeoutSeconds":5,"failureThreshold":3},"readinessProbe":{"httpGet":{"path":"/readyz","port":"pilot"},"periodSeconds":2,"failureThreshold":2},"resources":{"requests":{"cpu":"20m","memory":"32Mi"},"limits":{"memory":"128Mi"}},"securityContext":{"allowPrivilegeEscalation":false,"readOnlyRootFilesystem":true,"capabilities":{"drop":["ALL"]},"runAsUser":999,"runAsGroup":999},"volumeMounts":[{"name":"data","mountPath":"/var/lib/cassandra"},{"name":"pilot-run","mountPath":"/var/run/pilot"},{"name":"pilot-policy","mountPath":"/etc/pilot/policy","readOnly":true},{"name":"pilot-keys","mountPath":"/etc/pilot/keys","readOnly":true},{"name":"pilot-token","mountPath":"/var/run/secrets/kubernetes.io/serviceaccount","readOnly":true}]}},{"at":["spec","template","spec","volumes",{"name":"pilot-bin"}],"wrote":{"name":"pilot-bin","emptyDir":{}}},{"at":["spec","template","spec","volumes",{"name":"pilot-run"}],"wrote":{"name":"pilot-run","emptyDir":{}}},{"at":["spec","template","spec","volumes",{"name":"pilot-policy"}],"wrote":{"name":"pilot-policy","configMap":{"name":"orders-policy"}}},{"at":["spec","template","spec","volumes",{"name":"pilot-keys"}],"wrote":{"name":"pilot-keys","secret":{"secretName":"orders-mesh-keys","defaultMode":288}}},{"at":["spec","template","spec","volumes",{"name":"pilot-token"}],"wrote":{"name":"pilot-token","projected":{"sources":[{"serviceAccountToken":{"path":"token","expirationSeconds":3607}},{"configMap":{"name":"kube-root-ca.crt","items":[{"key":"ca.crt","path":"ca.crt"}]}},{"downwardAPI":{"items":[{"path":"namespace","fieldRef":{"fieldPath":"metadata.namespace"}}]}}]}}}]}
spec:
  serviceName: orders
  replicas: 3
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
      terminationGracePeriodSeconds: 1800
      initContainers:
        - name: tune
          image: busybox:1.37
          command:
            - sh
            - -c
            - |-
              echo tuned
              echo really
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
            runAsUser: 999
            runAsGroup: 999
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
            - --claim-template=data
            - --data-dir=/var/lib/cassandra
            - --state-dir=/var/lib/cassandra/pilot
            - --launcher-socket=/var/run/pilot/launcher.sock
            - --policy=/etc/pilot/policy/policy.yaml
            - --keys=/etc/pilot/keys
            - --seed=orders:7302
            - --database=cassandra
            - --config-dir=/var/run/pilot/config
            - --data-center=eu-west
            - --rack=r1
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
            runAsUser: 999
            runAsGroup: 999
          volumeMounts:
            - name: data
              mountPath: /var/lib/cassandra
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
        - name: exporter
          image: registry.example/exporter:2
          readinessProbe:
            tcpSocket:
              port: 9500
        - name: cassandra
          image: cassandra:5.0.6
          args:
            - launch
            - --socket=/var/run/pilot/launcher.sock
            - --state-dir=/var/lib/cassandra/launcher
            - --grace=1800s
            - --files-under=/var/run/pilot
          env:
            - name: CASSANDRA_SEEDS
              value: orders-0.orders
            - name: CASSANDRA_DC
              value: eu-west
            - name: CASSANDRA_RACK
              value: r1
            - name: CASSANDRA_NUM_TOKENS
              value: "16"
            - name: MAX_HEAP_SIZE
              value: 2G
            - name: POD_UID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.uid
          ports:
            - name: cql
              containerPort: 9042
          lifecycle: null
          livenessProbe: null
          readinessProbe: null
          resources:
            limits:
              cpu: 1.5
              memory: 4Gi
          volumeMounts:
            - name: data
              mountPath: /var/lib/cassandra
            - name: logs
              mountPath: /var/log/cassandra
            - name: pilot-bin
              mountPath: /pilot-bin
              readOnly: true
            - name: pilot-run
              mountPath: /var/run/pilot
          command:
            - /pilot-bin/pilot
          securityContext:
            runAsUser: 999
            runAsGroup: 999
      volumes:
        - name: logs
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
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes:
          - ReadWriteOnce
        resources:
          requests:
            storage: 100Gi
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
---
# Not touched, to the letter.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: orders}
spec: {maxUnavailable: 1,   selector: {matchLabels: {app: orders}}}
