# A Cassandra cluster under the care of its pilots, made by `pilot render`: change its document, not this.
#
# Before it is applied, two images must be at hand and a Secret must exist, which is of your own making:
#   kubectl create secret generic orders-keys --from-literal=first="$(openssl rand -base64 32)" --from-literal=primary=first
apiVersion: v1
kind: ServiceAccount
metadata:
  name: orders-pilot
  namespace: shop
  labels:
    app.kubernetes.io/name: cassandra
    app.kubernetes.io/instance: orders
    app.kubernetes.io/part-of: pilotmesh
# Only the pilot container mounts a token; the database container gets none.
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: orders-pilot
  namespace: shop
  labels:
    app.kubernetes.io/name: cassandra
    app.kubernetes.io/instance: orders
    app.kubernetes.io/part-of: pilotmesh
rules:
  # List the cluster's pods, and read the pilot's own pod to see whether it is terminating. `patch` writes the
  # coordinator's epoch to a pod before evicting it, and updates its pilot image. Pod names are not known in advance.
  - apiGroups:
      - ""
    resources:
      - pods
    verbs:
      - get
      - list
      - patch
  # Evict pods for rolling restarts, within the PodDisruptionBudget.
  - apiGroups:
      - ""
    resources:
      - pods/eviction
    verbs:
      - create
  # Read the replica count, and hold it up until decommissions finish. The coordinator's epoch on the StatefulSet
  # fences writes from earlier coordinators.
  - apiGroups:
      - apps
    resources:
      - statefulsets
    resourceNames:
      - orders
    verbs:
      - get
      - patch
  # Read the template that a pod was created from, so that changes by admission webhooks do not cause restarts.
  - apiGroups:
      - apps
    resources:
      - controllerrevisions
    verbs:
      - get
  # Record the cluster ID and the host ID on each PVC. PVC names are not known in advance.
  - apiGroups:
      - ""
    resources:
      - persistentvolumeclaims
    verbs:
      - get
      - list
      - patch
  # Read and update the cluster state: the members and the operation in progress.
  - apiGroups:
      - ""
    resources:
      - configmaps
    resourceNames:
      - orders-pilots
    verbs:
      - get
      - update
  # Create the cluster state ConfigMap. Kubernetes cannot restrict `create` to a name.
  - apiGroups:
      - ""
    resources:
      - configmaps
    verbs:
      - create
  # Elect the coordinator through its Lease.
  - apiGroups:
      - coordination.k8s.io
    resources:
      - leases
    resourceNames:
      - orders-pilots
    verbs:
      - get
      - update
  # Create the Lease at the first election. Kubernetes cannot restrict `create` to a name.
  - apiGroups:
      - coordination.k8s.io
    resources:
      - leases
    verbs:
      - create
  # Report decisions as Events.
  - apiGroups:
      - events.k8s.io
    resources:
      - events
    verbs:
      - create
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: orders-pilot
  namespace: shop
  labels:
    app.kubernetes.io/name: cassandra
    app.kubernetes.io/instance: orders
    app.kubernetes.io/part-of: pilotmesh
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: orders-pilot
subjects:
  - kind: ServiceAccount
    name: orders-pilot
    namespace: shop
---
# What pilots may do on their own. A change is taken over without a restart, within a minute or so (the kubelet's pace).
apiVersion: v1
kind: ConfigMap
metadata:
  name: orders-policy
  namespace: shop
  labels:
    app.kubernetes.io/name: cassandra
    app.kubernetes.io/instance: orders
    app.kubernetes.io/part-of: pilotmesh
data:
  policy.yaml: |
    apiVersion: pilotmesh.io/v1alpha1
    kind: ClusterPolicy
    metadata:
      name: orders
    spec:
      scale:
        bounds:
          min: 3
          max: 9
      rollout:
        settle: 1m
---
# How Cassandra is run. `overrides` is merged over the cassandra.yaml that the pilot renders; a change is read when a
# pilot starts and takes effect at the database's next start.
apiVersion: v1
kind: ConfigMap
metadata:
  name: orders-settings
  namespace: shop
  labels:
    app.kubernetes.io/name: cassandra
    app.kubernetes.io/instance: orders
    app.kubernetes.io/part-of: pilotmesh
data:
  driver.yaml: |
    run:
      image:
        conf: /etc/cassandra
    volume: /var/lib/cassandra
    config: /var/run/pilot/config
    heap: 6G
    credentials: /etc/pilot/credentials
    superuser: /etc/pilot/superuser
    tls:
      folder: /var/run/pilot-tls
      client:
        secret: /etc/pilot/tls/client
        optional: true
        require_client_certificate: true
      internode:
        secret: /etc/pilot/tls/internode
        plain_text: accepted
    overrides: |
      concurrent_reads: 64
      num_tokens: 16
    jvm_options:
      - -Dcassandra.available_processors=4
---
# The headless Service. Pilots use it to find each other before any pod is ready.
apiVersion: v1
kind: Service
metadata:
  name: orders-members
  namespace: shop
  labels:
    app.kubernetes.io/name: cassandra
    app.kubernetes.io/instance: orders
    app.kubernetes.io/part-of: pilotmesh
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: cassandra
    app.kubernetes.io/instance: orders
  ports:
    - name: cql
      port: 9042
    - name: pilot
      port: 7300
---
# The client Service. It routes only to serving members.
apiVersion: v1
kind: Service
metadata:
  name: orders
  namespace: shop
  labels:
    app.kubernetes.io/name: cassandra
    app.kubernetes.io/instance: orders
    app.kubernetes.io/part-of: pilotmesh
spec:
  selector:
    app.kubernetes.io/name: cassandra
    app.kubernetes.io/instance: orders
  ports:
    - name: cql
      port: 9042
      targetPort: cql
---
# Allows one eviction at a time. A pod that is not ready can always be evicted.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: orders
  namespace: shop
  labels:
    app.kubernetes.io/name: cassandra
    app.kubernetes.io/instance: orders
    app.kubernetes.io/part-of: pilotmesh
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: cassandra
      app.kubernetes.io/instance: orders
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: orders
  namespace: shop
  labels:
    app.kubernetes.io/name: cassandra
    app.kubernetes.io/instance: orders
    app.kubernetes.io/part-of: pilotmesh
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: cassandra
      app.kubernetes.io/instance: orders
  policyTypes:
    - Ingress
  ingress:
    # Members among themselves: the database, and streams and gossip of their pilots.
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: cassandra
              app.kubernetes.io/instance: orders
      ports:
        - port: 7000
          protocol: TCP
        - port: 9042
          protocol: TCP
        - port: 7301
          protocol: TCP
        - port: 7302
          protocol: UDP
    # Clients of the database.
    - from:
        - podSelector:
            matchLabels:
              pilotmesh.io/client-of: orders
      ports:
        - port: 9042
          protocol: TCP
    # Probes, metrics and what pilots know: whoever reads it can change nothing by it.
    - ports:
        - port: 7300
          protocol: TCP
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: orders
  namespace: shop
  labels:
    app.kubernetes.io/name: cassandra
    app.kubernetes.io/instance: orders
    app.kubernetes.io/part-of: pilotmesh
    app.kubernetes.io/version: "5.0.9"
spec:
  serviceName: orders-members
  replicas: 5
  # The pilots keep the order: all pods are made at once, and a database starts when it may.
  podManagementPolicy: Parallel
  updateStrategy:
    type: OnDelete
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      app.kubernetes.io/name: cassandra
      app.kubernetes.io/instance: orders
  template:
    metadata:
      labels:
        app.kubernetes.io/name: cassandra
        app.kubernetes.io/instance: orders
        app.kubernetes.io/part-of: pilotmesh
      annotations:
        pilotmesh.io/settings: 19d7b649902a18c6
    spec:
      serviceAccountName: orders-pilot
      enableServiceLinks: false
      automountServiceAccountToken: false
      # Time to stream data away when the set is scaled in. Convenience, not correctness: a leave that is cut off is
      # resumed. The launcher is told the same (--grace).
      terminationGracePeriodSeconds: 600
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      imagePullSecrets:
        - name: registry
        - name: other
      priorityClassName: database
      nodeSelector:
        disk: ssd
      tolerations:
        - key: dedicated
          operator: Equal
          value: db
          effect: NoSchedule
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: cassandra
                  app.kubernetes.io/instance: orders
      initContainers:
        # Hands the pilot's binary to the database's container, whose image stays as it is.
        - name: pilot-install
          image: registry.example/pilot:0.1.0
          imagePullPolicy: Always
          args:
            - install
            - /pilot-bin
          resources:
            requests:
              cpu: 10m
              memory: 48Mi
            limits:
              cpu: "1"
              memory: 96Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            - name: pilot-bin
              mountPath: /pilot-bin
        # A native sidecar: starts before the database, ends after it.
        - name: pilot
          image: registry.example/pilot:0.1.0
          imagePullPolicy: Always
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
            - --seed=orders-members:7302
            - --database=cassandra
            - --database-settings=/etc/pilot/settings/driver.yaml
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
          # This process alone: a probe that waited for the database would wait for ever, for its container starts later.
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
          # The database serves as a member.
          readinessProbe:
            httpGet:
              path: /readyz
              port: pilot
            periodSeconds: 2
            failureThreshold: 2
          resources:
            requests:
              cpu: 10m
              memory: 48Mi
            limits:
              cpu: "1"
              memory: 96Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            - name: data
              mountPath: /var/lib/cassandra
            - name: pilot-run
              mountPath: /var/run/pilot
            - name: pilot-policy
              mountPath: /etc/pilot/policy
              readOnly: true
            - name: pilot-settings
              mountPath: /etc/pilot/settings
              readOnly: true
            - name: pilot-keys
              mountPath: /etc/pilot/keys
              readOnly: true
            - name: pilot-credentials
              mountPath: /etc/pilot/credentials
              readOnly: true
            - name: pilot-superuser
              mountPath: /etc/pilot/superuser
              readOnly: true
            - name: pilot-client-tls
              mountPath: /etc/pilot/tls/client
              readOnly: true
            - name: pilot-internode-tls
              mountPath: /etc/pilot/tls/internode
              readOnly: true
            - name: pilot-tls
              mountPath: /var/run/pilot-tls
            - name: pilot-token
              mountPath: /var/run/secrets/kubernetes.io/serviceaccount
              readOnly: true
      containers:
        # A stock image. Its process number one is the launcher; it starts the database when the pilot says that it may.
        # No probes: a member that waits or joins is not to be killed, and the launcher restarts a database that crashed.
        - name: database
          image: registry.example/cassandra:5.0.9
          imagePullPolicy: Always
          command:
            - /pilot-bin/pilot
          args:
            - launch
            - --socket=/var/run/pilot/launcher.sock
            - --state-dir=/var/lib/cassandra/launcher
            - --grace=600s
            - --files-under=/var/run/pilot
          env:
            - name: POD_UID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.uid
          ports:
            - name: cql
              containerPort: 9042
            - name: intra
              containerPort: 7000
          resources:
            requests:
              cpu: "2"
              memory: 16Gi
            limits:
              cpu: "4"
              memory: 16Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            - name: pilot-bin
              mountPath: /pilot-bin
              readOnly: true
            - name: pilot-run
              mountPath: /var/run/pilot
            - name: pilot-tls
              mountPath: /var/run/pilot-tls
              readOnly: true
            - name: data
              mountPath: /var/lib/cassandra
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: pilot-bin
          emptyDir: {}
        - name: pilot-run
          emptyDir: {}
        - name: pilot-policy
          configMap:
            name: orders-policy
        - name: pilot-settings
          configMap:
            name: orders-settings
        - name: pilot-keys
          secret:
            secretName: orders-keys
            defaultMode: 288
        - name: pilot-credentials
          secret:
            secretName: orders-pilot-role
            defaultMode: 288
        - name: pilot-superuser
          secret:
            secretName: orders-superuser
            defaultMode: 288
        - name: pilot-client-tls
          secret:
            secretName: orders-tls
            defaultMode: 288
        - name: pilot-internode-tls
          secret:
            secretName: orders-members-tls
            defaultMode: 288
        # The same in the form that the database reads. In memory: a key is never written to a node's disk.
        - name: pilot-tls
          emptyDir:
            medium: Memory
            sizeLimit: 1Mi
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
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes:
          - ReadWriteOnce
        storageClassName: fast
        resources:
          requests:
            storage: 1.5Ti
