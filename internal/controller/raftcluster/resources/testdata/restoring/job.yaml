apiVersion: batch/v1
kind: Job
metadata:
  annotations:
    conclave.dev/generation: "0"
  labels:
    app.kubernetes.io/component: restore
    app.kubernetes.io/instance: cfg
    app.kubernetes.io/managed-by: conclave-operator
    app.kubernetes.io/name: conclave-restore
    app.kubernetes.io/part-of: conclave
    conclave.dev/cluster: cfg.restore
  name: cfg-restore
  namespace: prod
  ownerReferences:
  - apiVersion: conclave.dev/v1
    blockOwnerDeletion: true
    controller: true
    kind: RaftCluster
    name: cfg
    uid: 6f1e2d3c-0000-4000-8000-00000000cf60
spec:
  activeDeadlineSeconds: 3600
  backoffLimit: 2
  template:
    metadata:
      labels:
        app.kubernetes.io/component: restore
        app.kubernetes.io/instance: cfg
        app.kubernetes.io/managed-by: conclave-operator
        app.kubernetes.io/name: conclave-restore
        app.kubernetes.io/part-of: conclave
        conclave.dev/cluster: cfg.restore
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - backup
        - bootstrap
        - /backups/
        - --ops=https://cfg-0.cfg-peers.prod.svc:8402
        - --result-file=/dev/termination-log
        - --token-file=/etc/conclave/token-file
        - --ca=/etc/conclave/ca
        - --name=id/file
        - --identity-file=/etc/conclave/identity-file
        command:
        - /conclave
        image: example.test/conclave:1.0.0
        imagePullPolicy: IfNotPresent
        name: conclave
        resources:
          limits:
            memory: 128Mi
          requests:
            cpu: 100m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /etc/conclave
          name: config
          readOnly: true
        - mountPath: /backups/
          name: backups
          readOnly: true
      enableServiceLinks: false
      restartPolicy: Never
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: cfg
      volumes:
      - name: config
        projected:
          defaultMode: 288
          sources:
          - secret:
              items:
              - key: token
                path: token-file
              name: cfg-restore-token
          - configMap:
              items:
              - key: ca.crt
                path: ca
              name: cfg-ca
          - secret:
              items:
              - key: identity
                path: identity-file
              name: age
      - name: backups
        persistentVolumeClaim:
          claimName: backups
  ttlSecondsAfterFinished: 300
status: {}
