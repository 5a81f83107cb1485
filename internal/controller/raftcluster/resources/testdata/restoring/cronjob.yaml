apiVersion: batch/v1
kind: CronJob
metadata:
  labels:
    app.kubernetes.io/component: backup
    app.kubernetes.io/instance: cfg
    app.kubernetes.io/managed-by: conclave-operator
    app.kubernetes.io/name: conclave
    app.kubernetes.io/part-of: conclave
    conclave.dev/cluster: cfg
  name: cfg-backup
  namespace: prod
  ownerReferences:
  - apiVersion: conclave.dev/v1
    blockOwnerDeletion: true
    controller: true
    kind: RaftCluster
    name: cfg
    uid: 6f1e2d3c-0000-4000-8000-00000000cf60
spec:
  concurrencyPolicy: Forbid
  failedJobsHistoryLimit: 2
  jobTemplate:
    metadata:
      labels:
        app.kubernetes.io/component: backup
        app.kubernetes.io/instance: cfg
        app.kubernetes.io/managed-by: conclave-operator
        app.kubernetes.io/name: conclave-backup
        app.kubernetes.io/part-of: conclave
        conclave.dev/cluster: cfg.backup
    spec:
      activeDeadlineSeconds: 3600
      backoffLimit: 2
      template:
        metadata:
          labels:
            app.kubernetes.io/component: backup
            app.kubernetes.io/instance: cfg
            app.kubernetes.io/managed-by: conclave-operator
            app.kubernetes.io/name: conclave-backup
            app.kubernetes.io/part-of: conclave
            conclave.dev/cluster: cfg.backup
        spec:
          automountServiceAccountToken: false
          containers:
          - args:
            - backup
            - save
            - s3://backups/prod
            - --s3-endpoint=https://s3.test
            - --s3-region=eu-1
            - --s3-ca=/etc/conclave/s3-ca
            - --ops=https://cfg-0.cfg-peers.prod.svc:8402
            - --result-file=/dev/termination-log
            - --token-file=/etc/conclave/token-file
            - --ca=/etc/conclave/ca
            - --keep-days=30
            - --recipient=age1abc
            command:
            - /conclave
            env:
            - name: AWS_ACCESS_KEY_ID
              valueFrom:
                secretKeyRef:
                  key: AWS_ACCESS_KEY_ID
                  name: s3
                  optional: false
            - name: AWS_SECRET_ACCESS_KEY
              valueFrom:
                secretKeyRef:
                  key: AWS_SECRET_ACCESS_KEY
                  name: s3
                  optional: false
            - name: AWS_SESSION_TOKEN
              valueFrom:
                secretKeyRef:
                  key: AWS_SESSION_TOKEN
                  name: s3
                  optional: true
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
              - configMap:
                  items:
                  - key: ca.crt
                    path: s3-ca
                  name: s3-ca
              - secret:
                  items:
                  - key: token
                    path: token-file
                  name: cfg-backup-token
              - configMap:
                  items:
                  - key: ca.crt
                    path: ca
                  name: cfg-ca
  schedule: 17 3 * * *
  startingDeadlineSeconds: 3600
  successfulJobsHistoryLimit: 2
  timeZone: Etc/UTC
status: {}
