# A cluster in the namespace shop, with access rules, encrypted volumes and encrypted nightly
# backups. An application in the namespace pay reads its keys with its ServiceAccount token.
# docs/operate/production.md is the checklist. Set your S3 location below, then:
#
#   kubectl create namespace shop
#   kubectl create namespace pay
#   (umask 077; openssl rand -base64 32 > keys)   # Keep a copy outside the cluster.
#   kubectl -n shop create secret generic cfg-keys --from-file=keys
#   kubectl -n shop create secret generic cfg-s3 \
#     --from-literal=AWS_ACCESS_KEY_ID=... --from-literal=AWS_SECRET_ACCESS_KEY=...
#   age-keygen -o identity   # Keep it outside the cluster. Put its public key into recipients below.
#   kubectl apply -f production.yaml
#   kubectl -n shop wait --for=condition=Ready --timeout=3m raftcluster/cfg
#   kubectl -n pay logs --follow checkout
#
# password.yaml fills a sensitive key from a Secret, and delivers it to a pod.
apiVersion: conclave.dev/v1
kind: RaftCluster
metadata:
  name: cfg
  namespace: shop
spec:
  replicas: 3
  storage:
    size: 1Gi
  pod:
    # Each member needs its own node, so a drained member waits for a free one.
    spreadAcross: Nodes
    resources:
      requests:
        cpu: 500m # GKE Autopilot accepts no less with anti-affinity.
        memory: 512Mi
      limits:
        memory: 512Mi
  client:
    plaintext: Disabled
  # With your own CA, clients keep trusting the cluster after a restore. The Secret
  # needs the CA's tls.crt and tls.key:
  # tls: {caSecretName: cfg-own-ca}
  # To let people sign in with your company's login:
  # access:
  #   oidc: {issuer: "https://login.example.com", clientID: conclave}
  #   rules: [{who: ["team:platform"], may: [read, write, rollback, schemas, settings, access], keys: [""]}]
  encryption: {secretName: cfg-keys}
  backup:
    schedule: "17 3 * * *" # UTC
    keepDays: 30
    to: &backups
      s3: {endpoint: "https://s3.example.com", bucket: backups, prefix: cfg, secretName: cfg-s3}
    recipients: [age1...] # your public key from age-keygen
  # After a total loss, add this line to start from the newest backup. The entry "identity" of
  # Secret cfg-identity is the file from age-keygen.
  # bootstrap: {restore: {from: *backups, identitySecretName: cfg-identity}}

  # Each team needs its name in configFrom, in the values of clientFrom and in store.namespaces.
  configFrom: {namespaces: [pay]} # may have ConfigSets, and gets a copy of cfg-ca
  networkPolicy:
    clientFrom:
    - namespaceSelector:
        matchExpressions: [{key: kubernetes.io/metadata.name, operator: In, values: [pay]}]
    monitoringFrom:
    - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
  store:
    namespaces:
    - name: pay
      quota: 8Mi
      sensitive: [db/password]
      rules:
      - {who: ["serviceaccount:pay/checkout"], may: [read], keys: [db/]}
      - {who: ["configsets:pay"], may: [schemas], keys: [""]}
---
apiVersion: conclave.dev/v1
kind: ConfigSet
metadata:
  name: db
  namespace: pay
spec:
  cluster: {name: cfg, namespace: shop}
  prefix: db/
  data:
    url: postgres://db
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: checkout
  namespace: pay
automountServiceAccountToken: false
---
apiVersion: v1
kind: Pod
metadata:
  name: checkout
  namespace: pay
spec:
  serviceAccountName: checkout
  terminationGracePeriodSeconds: 1
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    seccompProfile:
      type: RuntimeDefault
  containers:
  - name: checkout
    image: curlimages/curl:8.17.0
    command:
    - sh
    - -c
    - |
      D=/var/run/secrets/conclave
      while sleep 2; do
        # The kubelet renews the token, so read the file for each request.
        # Without a quorum, stale-if-error accepts a value that is up to a day old.
        curl -sS --max-time 6 --retry 3 -H 'Cache-Control: stale-if-error=86400' -w '\n' \
          --cacert $D/ca.crt -H "Authorization: Bearer $(cat $D/token)" https://cfg.shop.svc:8443/v1/kv/pay/db/url
      done
    resources:
      requests:
        cpu: 50m
        memory: 16Mi
      limits:
        memory: 64Mi
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities:
        drop: ["ALL"]
    volumeMounts:
    - name: conclave
      mountPath: /var/run/secrets/conclave
      readOnly: true
  volumes:
  - name: conclave
    projected:
      sources:
      # The audience is NAME.NAMESPACE.svc of the RaftCluster. A one-day token
      # outlasts an API server outage of about 4.8 hours.
      - serviceAccountToken: {audience: cfg.shop.svc, expirationSeconds: 86400, path: token}
      - configMap: {name: cfg-ca}
