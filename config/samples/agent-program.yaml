# The agent runs a program with the keys of configset.yaml as variables, and restarts
# it for each change. It takes part in the rollouts of configchannel.yaml: a change that
# crashes the program reaches one pod and is withdrawn.
#
# Apply it in namespace shop, beside RaftCluster cfg and both of those samples. Add this
# rule to the entry shop of that cluster's spec.store.namespaces:
#
#   {who: ["serviceaccount:shop/server"], may: [read], keys: [app/]}
#
# Then:
#
#   kubectl logs deployment/server
apiVersion: v1
kind: ServiceAccount
metadata:
  name: server
automountServiceAccountToken: false
---
apiVersion: conclave.dev/v1
kind: ConfigExport
metadata:
  name: server-fallback
spec:
  cluster: {name: cfg}
  # Source and format must match the agent's flags.
  source: {prefix: app/, channel: live}
  format: Env
  fallback: true
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: server
spec:
  replicas: 4
  minReadySeconds: 5
  selector:
    matchLabels: {app.kubernetes.io/name: server}
  template:
    metadata:
      labels: {app.kubernetes.io/name: server}
    spec:
      serviceAccountName: server
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
      - name: app
        image: curlimages/curl:8.17.0
        command:
        - /agent/conclave
        - agent
        - shop
        - --prefix=app/
        - --channel=live
        - --on-change=restart
        # With a health endpoint, the agent also notices a program that runs but fails:
        # - --probe=http://127.0.0.1:8080/healthz
        - --copy=/copy
        - --fallback=/fallback/fallback
        - --status=:8403
        - --endpoint=https://cfg:8443
        - --ca=/credentials/ca.crt
        - --client-token-file=/credentials/token
        - --
        args: [sh, -c, 'echo "$GREETING"; exec sleep 365d'] # your program
        ports:
        - {name: conclave-agent, containerPort: 8403} # for config/monitoring/agent/monitor.yaml
        readinessProbe:
          # This shows only that the program has started. Prefer its own health endpoint.
          httpGet: {path: /readyz, port: 8403}
          periodSeconds: 2
        resources:
          requests: {cpu: 50m, memory: 48Mi}
          limits: {memory: 192Mi} # for the agent and the program
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        volumeMounts:
        - {name: agent, mountPath: /agent, readOnly: true}
        - {name: copy, mountPath: /copy}
        - {name: fallback, mountPath: /fallback, readOnly: true}
        - {name: credentials, mountPath: /credentials, readOnly: true}
      volumes:
      # If your cluster has no image volumes, remove this one and its mount, and add this
      # line to your Dockerfile: COPY --from=conclave:dev /conclave /agent/conclave
      - name: agent
        image: {reference: "conclave:dev"} # use the operator's image
      # It outlives a restart of the container, so the agent remembers what crashed the program.
      - {name: copy, emptyDir: {}}
      - name: fallback
        configMap: {name: server-fallback, optional: true}
      - name: credentials
        projected:
          sources:
          - serviceAccountToken: {audience: cfg.shop.svc, expirationSeconds: 86400, path: token}
          - configMap: {name: cfg-ca, optional: true} # without it, the agent starts from the fallback
