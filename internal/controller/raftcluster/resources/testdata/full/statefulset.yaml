apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    conclave.dev/bootstrapped: "true"
    conclave.dev/cluster-id: 3f0c3f0c3f0c3f0c3f0c3f0c3f0c3f0c
    conclave.dev/members: "3"
  labels:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: cfg
    app.kubernetes.io/managed-by: conclave-operator
    app.kubernetes.io/name: conclave
    app.kubernetes.io/part-of: conclave
    conclave.dev/cluster: cfg
  name: cfg
  namespace: prod
  ownerReferences:
  - apiVersion: conclave.dev/v1
    blockOwnerDeletion: true
    controller: true
    kind: RaftCluster
    name: cfg
    uid: 6f1e2d3c-0000-4000-8000-00000000cf60
spec:
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  podManagementPolicy: Parallel
  replicas: 3
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      conclave.dev/cluster: cfg
  serviceName: cfg-peers
  template:
    metadata:
      annotations:
        conclave.dev/config-hash: 92fcdd1c5cb52d21
        conclave.dev/restarted-time: "2026-03-01T12:00:00Z"
        note: hello
      labels:
        app.kubernetes.io/component: node
        app.kubernetes.io/instance: cfg
        app.kubernetes.io/managed-by: conclave-operator
        app.kubernetes.io/name: conclave
        app.kubernetes.io/part-of: conclave
        conclave.dev/cluster: cfg
        team: platform
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: disk
                operator: In
                values:
                - ssd
      automountServiceAccountToken: false
      containers:
      - args:
        - --config
        - /etc/conclave/node.yaml
        command:
        - /node
        image: mirror.test:5000/conclave@sha256:0000000000000000000000000000000000000000000000000000000000000001
        imagePullPolicy: Always
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /livez
            port: ops
            scheme: HTTP
          periodSeconds: 10
          successThreshold: 1
          timeoutSeconds: 5
        name: node
        ports:
        - containerPort: 8400
          name: http
          protocol: TCP
        - containerPort: 8401
          name: peer
          protocol: TCP
        - containerPort: 8402
          name: ops
          protocol: TCP
        readinessProbe:
          failureThreshold: 3
          httpGet:
            path: /readyz
            port: ops
            scheme: HTTP
          periodSeconds: 2
          successThreshold: 1
          timeoutSeconds: 2
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 100m
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 300
          httpGet:
            path: /livez
            port: ops
            scheme: HTTP
          periodSeconds: 1
          successThreshold: 1
          timeoutSeconds: 5
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /var/lib/conclave
          name: data
        - mountPath: /etc/conclave
          name: config
          readOnly: true
      enableServiceLinks: false
      imagePullSecrets:
      - name: mirror
      nodeSelector:
        pool: config
      priorityClassName: important
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: cfg
      terminationGracePeriodSeconds: 45
      tolerations:
      - key: dedicated
        operator: Exists
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            conclave.dev/cluster: cfg
        maxSkew: 1
        topologyKey: rack
        whenUnsatisfiable: DoNotSchedule
      volumes:
      - name: config
        projected:
          defaultMode: 288
          sources:
          - configMap:
              items:
              - key: node.yaml
                path: node.yaml
              name: cfg-config
          - secret:
              items:
              - key: token
                path: admin/token
              name: cfg-admin
          - secret:
              items:
              - key: token
                path: operator/token
              name: cfg-operator
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - metadata:
      labels:
        app.kubernetes.io/component: node
        app.kubernetes.io/managed-by: conclave-operator
        app.kubernetes.io/name: conclave
        app.kubernetes.io/part-of: conclave
        conclave.dev/cluster: cfg
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 10Gi
      storageClassName: fast
      volumeMode: Filesystem
    status: {}
status:
  availableReplicas: 0
  replicas: 0
