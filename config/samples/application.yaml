# An application that reads its configuration with curl. It waits for the key to
# exist, then long-polls and prints each new value. It uses HTTPS with the CA in
# ConfigMap cfg-ca.
#
# Apply it in the namespace of raftcluster.yaml. It sends no token, so add this rule to the
# entry app of that cluster's spec.store.namespaces:
#
#   {who: [anonymous], may: [read], keys: [greeting]}
#
# Then write the key:
#
#   kubectl conclave put app greeting --value hello
apiVersion: v1
kind: Pod
metadata:
  name: greeter
  labels:
    app.kubernetes.io/name: greeter
spec:
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    seccompProfile:
      type: RuntimeDefault
  containers:
  - name: greeter
    image: curlimages/curl:8.17.0
    env:
    - name: URL
      value: https://cfg:8443/v1/kv/app/greeting
    command:
    - sh
    - -c
    - |
      # Without a quorum, the first read accepts a value that is up to a day old.
      set -- --max-time 6 --retry 3 -H 'Cache-Control: stale-if-error=86400' "$URL"
      while true; do
        # 200 carries a new value. 304 means no change for a minute.
        # After any other result, pause and retry.
        code=$(curl -sS --cacert /etc/conclave/ca.crt -D /tmp/head -o /tmp/body -w '%{http_code}' "$@") || code=000
        case $code in
        200)
          tag=$(sed -n 's/^[Ee][Tt]ag: *\(.*\)\r$/\1/p' /tmp/head)
          set -- --max-time 70 -H "If-None-Match: $tag" "$URL?wait=60s"
          cat /tmp/body; echo
          ;;
        304) ;;
        *) sleep 2 ;;
        esac
      done
    resources:
      requests:
        cpu: 10m
        memory: 16Mi
      limits:
        memory: 64Mi
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities:
        drop: ["ALL"]
    volumeMounts:
    - name: tmp
      mountPath: /tmp
    - name: authorities
      mountPath: /etc/conclave
      readOnly: true
  volumes:
  - name: tmp
    emptyDir:
      sizeLimit: 16Mi
  - name: authorities
    configMap:
      name: cfg-ca
