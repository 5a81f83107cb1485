# A sidecar keeps /config/app.yaml equal to the keys of configset.yaml. The
# application starts after the file exists. While the store is down, a new pod
# starts from the ConfigExport's fallback.
#
# Apply it in namespace shop, beside RaftCluster cfg. Add this rule to the
# entry shop of that cluster's spec.store.namespaces:
#
#   {who: ["serviceaccount:shop/reader"], may: [read], keys: [app/]}
#
# A sidecar suits a program that rereads its file. For one that reads only at its
# start, see agent-program.yaml or configexport.yaml.
#
#   kubectl logs deployment/reader
apiVersion: v1
kind: ServiceAccount
metadata:
  name: reader
automountServiceAccountToken: false
---
apiVersion: conclave.dev/v1
kind: ConfigExport
metadata:
  name: reader-fallback
spec:
  cluster: {name: cfg}
  # Source and format must match the agent's flags.
  source: {prefix: app/}
  format: YAML
  fallback: true
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: reader
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: reader}
  template:
    metadata:
      labels: {app.kubernetes.io/name: reader}
    spec:
      serviceAccountName: reader
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        fsGroup: 65532 # lets every container read the file, which has mode 0640
        seccompProfile: {type: RuntimeDefault}
      initContainers:
      - name: agent
        image: conclave:dev # use the operator's image
        restartPolicy: Always
        command: [/conclave, agent]
        args:
        - shop
        - --prefix=app/
        - --format=yaml
        - --to=/config/app.yaml
        - --copy=/copy
        - --fallback=/fallback/fallback
        - --stale-if-error=24h # start without a quorum
        - --status=:8403 # the kubelet probes the pod's IP, not 127.0.0.1
        - --endpoint=https://cfg:8443
        - --ca=/credentials/ca.crt
        - --client-token-file=/credentials/token
        ports:
        - {name: conclave-agent, containerPort: 8403} # for config/monitoring/agent/monitor.yaml
        startupProbe:
          httpGet: {path: /readyz, port: 8403}
          periodSeconds: 1
          failureThreshold: 60
        # The kubelet stops a sidecar last. Without this hook, --probe fails while the
        # application drains, and a rollout blames its change.
        lifecycle:
          preStop:
            exec: {command: [/conclave, readers, leave, --status=:8403]}
        resources:
          requests: {cpu: 50m, memory: 32Mi}
          limits: {memory: 128Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        volumeMounts:
        - {name: config, mountPath: /config}
        - {name: copy, mountPath: /copy}
        - {name: fallback, mountPath: /fallback, readOnly: true}
        - {name: credentials, mountPath: /credentials, readOnly: true}
      containers:
      - name: app
        image: curlimages/curl:8.17.0
        command:
        - sh
        - -c
        - |
          trap exit TERM
          while new=$(cat /config/app.yaml); do
            [ "$new" = "$old" ] || echo "$new"
            old=$new
            sleep 1
          done
        resources:
          requests: {cpu: 50m, memory: 16Mi}
          limits: {memory: 64Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        volumeMounts:
        - {name: config, mountPath: /config, readOnly: true}
      volumes:
      - {name: config, emptyDir: {}}
      - {name: copy, emptyDir: {}}
      - name: fallback
        configMap: {name: reader-fallback, optional: true}
      - name: credentials
        projected:
          sources:
          - serviceAccountToken: {audience: cfg.shop.svc, expirationSeconds: 86400, path: token}
          - configMap: {name: cfg-ca, optional: true} # without it, the agent starts from the fallback
