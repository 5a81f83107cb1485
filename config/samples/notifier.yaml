# Posts to Slack or Mattermost when a rollout waits for approval, or goes wrong.
#
# Apply it in namespace shop, beside RaftCluster cfg. Add this rule, with your channels'
# prefixes, to the entry shop of that cluster's spec.store.namespaces:
#
#   {who: ["serviceaccount:shop/notifier"], may: [read], keys: [app/]}
#
# First store the URL of an incoming webhook:
#
#   kubectl create secret generic notifier --from-file=url=webhook-url.txt
apiVersion: v1
kind: ServiceAccount
metadata:
  name: notifier
automountServiceAccountToken: false
---
apiVersion: v1
kind: PersistentVolumeClaim # keeps the last delivered revision, so that a new pod misses nothing
metadata:
  name: notifier
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: notifier
spec:
  replicas: 1
  strategy: {type: Recreate} # two pods would post everything twice
  selector:
    matchLabels: {app.kubernetes.io/name: notifier}
  template:
    metadata:
      labels: {app.kubernetes.io/name: notifier}
    spec:
      serviceAccountName: notifier
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
      - name: log
        image: conclave:dev # use the operator's image
        command: [/conclave, log]
        args:
        - shop
        - --follow
        - --kind=waiting,withdrawn,undone,halted,held
        - --webhook-file=/webhook/url
        - --label=production # names this cluster in each message
        - --state=/state/revision
        - --endpoint=https://cfg:8443
        - --ca=/credentials/ca.crt
        - --client-token-file=/credentials/token
        resources:
          requests: {cpu: 10m, memory: 32Mi}
          limits: {memory: 128Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        volumeMounts:
        - {name: state, mountPath: /state}
        - {name: webhook, mountPath: /webhook, readOnly: true}
        - {name: credentials, mountPath: /credentials, readOnly: true}
      volumes:
      - name: state
        persistentVolumeClaim: {claimName: notifier}
      - name: webhook
        secret: {secretName: notifier}
      - name: credentials
        projected:
          sources:
          - serviceAccountToken: {audience: cfg.shop.svc, expirationSeconds: 86400, path: token}
          - configMap: {name: cfg-ca}
