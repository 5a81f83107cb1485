---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: raftclusters.conclave.dev
spec:
  group: conclave.dev
  names:
    categories:
    - conclave
    kind: RaftCluster
    listKind: RaftClusterList
    plural: raftclusters
    shortNames:
    - raftc
    singular: raftcluster
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.replicas
      name: Replicas
      type: integer
    - jsonPath: .status.readyReplicas
      name: Ready
      type: integer
    - jsonPath: .status.voters
      name: Voters
      type: integer
    - jsonPath: .status.leader
      name: Leader
      type: string
    - jsonPath: .status.currentVersion
      name: Version
      type: string
    - jsonPath: .status.conditions[?(@.type=="Available")].status
      name: Available
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Status
      type: string
    - jsonPath: .metadata.generation
      name: Generation
      type: integer
    - jsonPath: .status.observedGeneration
      name: Observed
      type: integer
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.clusterID
      name: Cluster ID
      priority: 1
      type: string
    - jsonPath: .status.endpoint
      name: Endpoint
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="AccessGuarded")].reason
      name: Access
      type: string
    name: v1
    schema:
      openAPIV3Schema:
        description: RaftCluster is a replicated configuration store.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            default: {}
            description: spec is the desired state.
            properties:
              access:
                description: |-
                  access sets the minimum access mode, the store-wide rules and how tokens are
                  verified. A change restarts no pod, unless the members don't accept ServiceAccount
                  tokens yet: such a cluster has no condition IdentityReady. Adding the field, even
                  as {}, then restarts the pods one by one, and they accept the tokens.
                properties:
                  audience:
                    description: |-
                      audience is the audience that a ServiceAccount token must name. It defaults
                      to NAME.NAMESPACE.svc. Use a different audience for each cluster, and never
                      the API server's.
                    maxLength: 253
                    pattern: ^\S*$
                    type: string
                  mode:
                    description: |-
                      mode is the minimum mode of every store namespace. Without it, a new store is
                      Enforced, and a running, retained or restored store keeps its mode. If that mode is
                      Open, Ready is False until you set this field.
                    enum:
                    - Open
                    - Report
                    - Enforced
                    type: string
                  oidc:
                    description: |-
                      oidc lets people sign in; see docs/sign-in.md. Members must reach the issuer.
                      A change restarts no pod.
                    properties:
                      caConfigMap:
                        description: |-
                          caConfigMap names a ConfigMap whose entry ca.crt, of up to 512 KiB, replaces the
                          system's CAs for the provider.
                        maxLength: 253
                        pattern: ^([a-z0-9]([-a-z0-9.]*[a-z0-9])?)?$
                        type: string
                      clientID:
                        description: clientID names a public client, which has no
                          secret.
                        maxLength: 253
                        pattern: ^[!#-\[\]-~]+$
                        type: string
                      groupsClaim:
                        description: groupsClaim holds each NAME of the subjects team:NAME.
                          The default is groups.
                        maxLength: 253
                        pattern: ^[!#-\[\]-~]*$
                        type: string
                      issuer:
                        description: issuer is the provider's HTTPS URL, exactly as
                          in the iss claim of its ID tokens.
                        maxLength: 2048
                        pattern: ^https://[-._:a-zA-Z0-9\[\]]+(/[!$->@-~]*)?$
                        type: string
                      nameClaim:
                        description: nameClaim holds the NAME of the subject person:NAME.
                          The default is email.
                        maxLength: 253
                        pattern: ^[!#-\[\]-~]*$
                        type: string
                      scopes:
                        description: |-
                          scopes are requested in addition to openid. The default is email, profile, groups and
                          offline_access, as far as the provider lists them.
                        items:
                          maxLength: 253
                          pattern: ^[!#-\[\]-~]+$
                          type: string
                        maxItems: 32
                        type: array
                        x-kubernetes-list-type: atomic
                    required:
                    - clientID
                    - issuer
                    type: object
                  plaintextTokens:
                    description: |-
                      plaintextTokens controls whether enforced namespaces accept tokens on port
                      8400. It defaults to Refused with TLS, and to Allowed without.
                    enum:
                    - Refused
                    - Allowed
                    type: string
                  rules:
                    description: |-
                      rules replace the store-wide rules, which apply to all store namespaces. The
                      mode rises only after they are written. An empty list removes all store-wide
                      rules. Removing the field removes the rules that it declared.
                    items:
                      description: AccessRule gives every subject in who every permission
                        in may on all of keys.
                      properties:
                        keys:
                          description: |-
                            keys lists keys and prefixes. An entry that is empty or ends in "/" is a prefix.
                            There are no wildcards.
                          items:
                            maxLength: 512
                            pattern: ^([^/*]+(/[^/*]+)*/?)?$
                            type: string
                          maxItems: 64
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        may:
                          description: |-
                            may lists permissions: read, write, rollback, schemas, settings or access.
                            No permission implies another.
                          items:
                            enum:
                            - read
                            - write
                            - rollback
                            - schemas
                            - settings
                            - access
                            type: string
                          maxItems: 6
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        who:
                          description: |-
                            who lists subjects, such as serviceaccount:shop/web, serviceaccounts:shop,
                            team:platform or token:ci. The subject anonymous matches every caller.
                          items:
                            maxLength: 332
                            pattern: ^(anonymous|serviceaccount:[-a-z0-9]+/[-a-z0-9.]+|(serviceaccounts|configsets|configexports|configchannels):[-a-z0-9]+|(token|user|group|person):\S+|team:.+)$
                            type: string
                          maxItems: 64
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                      required:
                      - keys
                      - may
                      - who
                      type: object
                    maxItems: 1000
                    type: array
                    x-kubernetes-list-type: atomic
                  tokenLifetimeMaxSeconds:
                    description: |-
                      tokenLifetimeMaxSeconds is the longest accepted lifetime of a ServiceAccount
                      token. It defaults to 90000, which is 25 hours.
                    format: int64
                    maximum: 31536000
                    minimum: 600
                    type: integer
                  withdrawnKeysDroppedTime:
                    description: |-
                      withdrawnKeysDroppedTime drops the signing keys that the API server no longer
                      lists, without the usual 10-minute delay. Each new value applies once, at
                      that time.
                    format: date-time
                    type: string
                type: object
              backup:
                description: backup schedules backups. Adding or removing it restarts
                  the pods one by one.
                properties:
                  keepDays:
                    description: |-
                      keepDays is the age at which this cluster's backups are deleted. The newest
                      three always stay. It defaults to 30, and 0 keeps all backups.
                    format: int64
                    maximum: 36500
                    minimum: 0
                    type: integer
                  recipients:
                    description: |-
                      recipients are the age public keys that backups are encrypted to. Without
                      any, backups are not encrypted. With spec.encryption, a new schedule needs one.
                    items:
                      maxLength: 2048
                      pattern: ^age1[a-z0-9]+$
                      type: string
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                  schedule:
                    description: schedule is a CronJob schedule in UTC, such as "17
                      3 * * *" or "@hourly".
                    maxLength: 128
                    pattern: ^(@[a-z]+|@every \S+|\S+( +\S+){4})$
                    type: string
                  to:
                    description: to is where backups go. Each cluster ID gets its
                      own folder there.
                    properties:
                      claimName:
                        description: |-
                          claimName names a PersistentVolumeClaim that you created in the same
                          namespace. It outlives the RaftCluster.
                        maxLength: 253
                        type: string
                      s3:
                        description: s3 is a bucket on an S3-compatible server.
                        properties:
                          addressing:
                            description: |-
                              addressing VirtualHost puts the bucket in the host name, as some providers
                              require. The default, Path, puts it in the path, except on AWS, Google Cloud and Alibaba Cloud.
                            enum:
                            - Path
                            - VirtualHost
                            type: string
                          bucket:
                            description: bucket names an existing bucket.
                            maxLength: 63
                            pattern: ^[A-Za-z0-9][-._A-Za-z0-9]*$
                            type: string
                          caConfigMapName:
                            description: caConfigMapName names a ConfigMap whose key
                              ca.crt holds the server's private CA.
                            maxLength: 253
                            type: string
                          endpoint:
                            description: endpoint is the server's URL, without a path.
                            maxLength: 512
                            pattern: ^https?://[^\s/@?#]+/?$
                            type: string
                          prefix:
                            description: prefix is the folder in the bucket.
                            maxLength: 512
                            type: string
                          region:
                            description: region is the bucket's region.
                            maxLength: 63
                            type: string
                          secretName:
                            description: |-
                              secretName names a Secret with the keys AWS_ACCESS_KEY_ID,
                              AWS_SECRET_ACCESS_KEY and, optionally, AWS_SESSION_TOKEN.
                            maxLength: 253
                            type: string
                          serviceAccountName:
                            description: |-
                              serviceAccountName names the Job's ServiceAccount. Without secretName, the
                              Job uses the AWS role of this account. Other clouds need secretName.
                            maxLength: 253
                            type: string
                        required:
                        - bucket
                        - endpoint
                        type: object
                        x-kubernetes-validations:
                        - message: set secretName or serviceAccountName
                          rule: has(self.secretName) && size(self.secretName) > 0
                            || has(self.serviceAccountName) && size(self.serviceAccountName)
                            > 0
                    type: object
                    x-kubernetes-validations:
                    - message: set exactly one of s3 and claimName
                      rule: has(self.s3) != (has(self.claimName) && size(self.claimName)
                        > 0)
                required:
                - schedule
                - to
                type: object
              bootstrap:
                description: bootstrap selects a new cluster's initial data.
                nullable: true
                properties:
                  restore:
                    description: |-
                      restore creates the cluster from a backup. If that fails, the cluster stays
                      unavailable. The operator ignores the field if the cluster or its volumes
                      already exist.
                    properties:
                      from:
                        description: from is the original cluster's spec.backup.to.
                        properties:
                          claimName:
                            description: |-
                              claimName names a PersistentVolumeClaim that you created in the same
                              namespace. It outlives the RaftCluster.
                            maxLength: 253
                            type: string
                          s3:
                            description: s3 is a bucket on an S3-compatible server.
                            properties:
                              addressing:
                                description: |-
                                  addressing VirtualHost puts the bucket in the host name, as some providers
                                  require. The default, Path, puts it in the path, except on AWS, Google Cloud and Alibaba Cloud.
                                enum:
                                - Path
                                - VirtualHost
                                type: string
                              bucket:
                                description: bucket names an existing bucket.
                                maxLength: 63
                                pattern: ^[A-Za-z0-9][-._A-Za-z0-9]*$
                                type: string
                              caConfigMapName:
                                description: caConfigMapName names a ConfigMap whose
                                  key ca.crt holds the server's private CA.
                                maxLength: 253
                                type: string
                              endpoint:
                                description: endpoint is the server's URL, without
                                  a path.
                                maxLength: 512
                                pattern: ^https?://[^\s/@?#]+/?$
                                type: string
                              prefix:
                                description: prefix is the folder in the bucket.
                                maxLength: 512
                                type: string
                              region:
                                description: region is the bucket's region.
                                maxLength: 63
                                type: string
                              secretName:
                                description: |-
                                  secretName names a Secret with the keys AWS_ACCESS_KEY_ID,
                                  AWS_SECRET_ACCESS_KEY and, optionally, AWS_SESSION_TOKEN.
                                maxLength: 253
                                type: string
                              serviceAccountName:
                                description: |-
                                  serviceAccountName names the Job's ServiceAccount. Without secretName, the
                                  Job uses the AWS role of this account. Other clouds need secretName.
                                maxLength: 253
                                type: string
                            required:
                            - bucket
                            - endpoint
                            type: object
                            x-kubernetes-validations:
                            - message: set secretName or serviceAccountName
                              rule: has(self.secretName) && size(self.secretName)
                                > 0 || has(self.serviceAccountName) && size(self.serviceAccountName)
                                > 0
                        type: object
                        x-kubernetes-validations:
                        - message: set exactly one of s3 and claimName
                          rule: has(self.s3) != (has(self.claimName) && size(self.claimName)
                            > 0)
                      identitySecretName:
                        description: |-
                          identitySecretName names a Secret whose key "identity" holds the age private
                          key of an encrypted backup.
                        maxLength: 253
                        type: string
                      name:
                        description: |-
                          name is a backup's name, or a cluster ID for that cluster's newest backup.
                          You can omit it if the location holds the backups of only one cluster.
                        maxLength: 256
                        type: string
                    required:
                    - from
                    type: object
                type: object
              client:
                default: {}
                description: client configures client access.
                properties:
                  console:
                    description: |-
                      console controls the web console at /console/. It defaults to Enabled. A change
                      restarts the pods one by one.
                    enum:
                    - Enabled
                    - Disabled
                    type: string
                  hosts:
                    description: |-
                      hosts lists extra host names that clients use, such as an ingress name.
                      Members know their Service and pod names, and refuse unknown ones. A final
                      label `*` matches any suffix. A change restarts the pods one by one.
                    items:
                      maxLength: 253
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*(\.\*)?$
                      type: string
                    maxItems: 32
                    nullable: true
                    type: array
                    x-kubernetes-list-type: set
                  plaintext:
                    default: Enabled
                    description: |-
                      plaintext controls HTTP on port 8400. HTTPS on 8443 is unaffected. Disabled
                      requires TLS. A change restarts the pods one by one.
                    enum:
                    - Enabled
                    - Disabled
                    type: string
                  service:
                    default: {}
                    description: service configures the client Service, which has
                      the cluster's name.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: |-
                          annotations are added to the Service, for example to configure a load
                          balancer.
                        maxProperties: 32
                        nullable: true
                        type: object
                        x-kubernetes-validations:
                        - message: annotations under conclave.dev/ belong to the operator
                          rule: self.all(k, !k.startsWith('conclave.dev/'))
                      loadBalancerClass:
                        description: |-
                          loadBalancerClass selects the load balancer's implementation. Kubernetes refuses to
                          change the class of an existing load balancer, so switch type to ClusterIP in between.
                        maxLength: 317
                        type: string
                      loadBalancerSourceRanges:
                        description: |-
                          loadBalancerSourceRanges lists the CIDRs of the clients that the load balancer
                          admits. spec.networkPolicy.clientFrom must admit their traffic too.
                        items:
                          maxLength: 64
                          type: string
                          x-kubernetes-validations:
                          - message: must be a CIDR, such as 10.0.0.0/8
                            rule: isCIDR(self)
                        maxItems: 64
                        type: array
                        x-kubernetes-list-type: atomic
                      trafficDistribution:
                        description: |-
                          trafficDistribution makes the Service prefer members near the client. PreferSameZone and
                          PreferSameNode need Kubernetes 1.34. PreferClose is the deprecated name of PreferSameZone,
                          for older versions.
                        enum:
                        - PreferClose
                        - PreferSameZone
                        - PreferSameNode
                        type: string
                      type:
                        default: ClusterIP
                        description: type is the Service type.
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: loadBalancerClass and loadBalancerSourceRanges need
                        type LoadBalancer
                      rule: (has(self.type) && self.type == 'LoadBalancer') || ((!has(self.loadBalancerClass)
                        || size(self.loadBalancerClass) == 0) && (!has(self.loadBalancerSourceRanges)
                        || size(self.loadBalancerSourceRanges) == 0))
                type: object
              configFrom:
                description: configFrom lets ConfigSets and ConfigExports of other
                  namespaces use the cluster.
                nullable: true
                properties:
                  namespaces:
                    description: |-
                      namespaces lists Kubernetes namespaces, in addition to the RaftCluster's. "*"
                      allows all. Each may read and write the store namespace of the same name.
                      Each namespace listed by name also gets a copy of the CA ConfigMap.
                    items:
                      maxLength: 63
                      pattern: ^(\*|[a-z0-9]([-a-z0-9]*[a-z0-9])?)$
                      type: string
                    maxItems: 1000
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              disruptionBudget:
                default: {}
                description: disruptionBudget controls the members' PodDisruptionBudget.
                  A change restarts no pod.
                properties:
                  mode:
                    default: Managed
                    description: |-
                      mode Managed maintains a PodDisruptionBudget that refuses any eviction that would
                      cost the quorum. Disabled removes it, so a drain can then stop the cluster.
                    enum:
                    - Managed
                    - Disabled
                    type: string
                type: object
              encryption:
                description: |-
                  encryption encrypts the members' volumes. Adding it restarts the pods one by one.
                  It can't be removed once it has started.
                properties:
                  secretName:
                    description: |-
                      secretName names your own Secret. Its entry "keys" has one base64 key of 32 bytes
                      on each line. The first key encrypts, and all decrypt. Keep a copy elsewhere:
                      the volumes are unreadable without it.
                    maxLength: 253
                    pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                    type: string
                required:
                - secretName
                type: object
              image:
                default: {}
                description: image selects the members' container image.
                properties:
                  pullPolicy:
                    default: IfNotPresent
                    description: pullPolicy is the pods' imagePullPolicy.
                    enum:
                    - Always
                    - IfNotPresent
                    - Never
                    type: string
                  pullSecrets:
                    description: |-
                      pullSecrets lists Secrets in the same namespace that hold registry
                      credentials.
                    items:
                      description: PullSecret names a Secret in the same namespace.
                      properties:
                        name:
                          description: name is the Secret's name.
                          maxLength: 253
                          minLength: 1
                          type: string
                      required:
                      - name
                      type: object
                    maxItems: 8
                    nullable: true
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  reference:
                    description: |-
                      reference is the image, by tag or digest. It defaults to the operator's own
                      image. A change restarts the pods one by one.
                    maxLength: 512
                    pattern: ^\S*$
                    type: string
                type: object
              inheritedMetadata:
                description: |-
                  inheritedMetadata adds labels and annotations to every object that the operator
                  creates for the cluster, including pods, PVCs and Jobs. A change restarts the pods
                  one by one.
                nullable: true
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: annotations are added to every object.
                    maxProperties: 32
                    nullable: true
                    type: object
                    x-kubernetes-validations:
                    - message: annotations under conclave.dev/ belong to the operator
                      rule: self.all(k, !k.startsWith('conclave.dev/'))
                  labels:
                    additionalProperties:
                      type: string
                    description: labels are added to every object.
                    maxProperties: 32
                    nullable: true
                    type: object
                    x-kubernetes-validations:
                    - message: labels under conclave.dev/ and app.kubernetes.io/ belong
                        to the operator, except app.kubernetes.io/version
                      rule: self.all(k, !k.startsWith('conclave.dev/') && (!k.startsWith('app.kubernetes.io/')
                        || k == 'app.kubernetes.io/version'))
                type: object
              jobs:
                description: |-
                  jobs customizes the backup and restore Jobs, for example to turn off a service
                  mesh's sidecar. A change restarts no member.
                nullable: true
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: |-
                      annotations are added to the Jobs and their pods. They override
                      spec.pod.annotations.
                    maxProperties: 32
                    nullable: true
                    type: object
                    x-kubernetes-validations:
                    - message: annotations under conclave.dev/ belong to the operator
                      rule: self.all(k, !k.startsWith('conclave.dev/'))
                  labels:
                    additionalProperties:
                      type: string
                    description: labels are added to the Jobs and their pods. They
                      override spec.pod.labels.
                    maxProperties: 32
                    nullable: true
                    type: object
                    x-kubernetes-validations:
                    - message: labels under conclave.dev/ and app.kubernetes.io/ belong
                        to the operator, except app.kubernetes.io/version
                      rule: self.all(k, !k.startsWith('conclave.dev/') && (!k.startsWith('app.kubernetes.io/')
                        || k == 'app.kubernetes.io/version'))
                  resources:
                    description: |-
                      resources replaces the default requests and limits of a Job's pod. By default it
                      requests 100m CPU and 64Mi, and its memory limit is 128Mi. Its CPU limit is the lower
                      of one CPU and the members' limit, or none if they have no CPU limit.
                    properties:
                      limits:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: |-
                          limits cap the pod's resources. A member's memory limit also bounds the size of
                          the store.
                        maxProperties: 16
                        nullable: true
                        type: object
                      requests:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: requests are the resources reserved for the pod.
                        maxProperties: 16
                        nullable: true
                        type: object
                    type: object
                type: object
              logLevel:
                description: |-
                  logLevel is the members' minimum log level. It defaults to info. A change restarts
                  no pod, and takes effect within about two minutes.
                enum:
                - debug
                - info
                - warn
                - error
                type: string
              networkPolicy:
                default: {}
                description: networkPolicy controls who can reach the members' ports.
                properties:
                  clientFrom:
                    description: |-
                      clientFrom lists who can reach the store, in addition to pods in the same
                      namespace and the operator. Traffic through a load balancer or node port needs an entry too.
                    items:
                      description: NetworkPeer selects pods or an IP range, like a
                        NetworkPolicyPeer.
                      properties:
                        ipBlock:
                          description: ipBlock selects an IP range. It can't be combined
                            with a selector.
                          properties:
                            cidr:
                              description: cidr is the range, such as 10.0.0.0/8 or
                                2001:db8::/64.
                              maxLength: 64
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                              - message: must be a block of addresses, such as 10.0.0.0/8
                                rule: isCIDR(self)
                            except:
                              description: except lists ranges within cidr to exclude.
                              items:
                                maxLength: 64
                                type: string
                              maxItems: 16
                              type: array
                              x-kubernetes-list-type: atomic
                          required:
                          - cidr
                          type: object
                          x-kubernetes-validations:
                          - message: each block in except must be a part of cidr
                            rule: '!isCIDR(self.cidr) || !has(self.except) || self.except.all(e,
                              isCIDR(e) && cidr(self.cidr).containsCIDR(e) && cidr(self.cidr).prefixLength()
                              < cidr(e).prefixLength())'
                        namespaceSelector:
                          description: |-
                            namespaceSelector selects namespaces by label. An empty selector matches all
                            namespaces. The default is the RaftCluster's namespace.
                          properties:
                            matchExpressions:
                              description: matchExpressions is a list of label selector
                                requirements. The requirements are ANDed.
                              items:
                                description: |-
                                  A label selector requirement is a selector that contains values, a key, and an operator that
                                  relates the key and values.
                                properties:
                                  key:
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    description: |-
                                      operator represents a key's relationship to a set of values.
                                      Valid operators are In, NotIn, Exists and DoesNotExist.
                                    type: string
                                  values:
                                    description: |-
                                      values is an array of string values. If the operator is In or NotIn,
                                      the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                      the values array must be empty. This array is replaced during a strategic
                                      merge patch.
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        podSelector:
                          description: podSelector selects pods by label. An empty
                            selector matches all pods.
                          properties:
                            matchExpressions:
                              description: matchExpressions is a list of label selector
                                requirements. The requirements are ANDed.
                              items:
                                description: |-
                                  A label selector requirement is a selector that contains values, a key, and an operator that
                                  relates the key and values.
                                properties:
                                  key:
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    description: |-
                                      operator represents a key's relationship to a set of values.
                                      Valid operators are In, NotIn, Exists and DoesNotExist.
                                    type: string
                                  values:
                                    description: |-
                                      values is an array of string values. If the operator is In or NotIn,
                                      the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                      the values array must be empty. This array is replaced during a strategic
                                      merge patch.
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                      x-kubernetes-validations:
                      - message: a peer is either an ipBlock or selected by podSelector,
                          namespaceSelector or both
                        rule: has(self.ipBlock) != (has(self.podSelector) || has(self.namespaceSelector))
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                  mode:
                    default: Managed
                    description: |-
                      mode Managed maintains a NetworkPolicy for the members. Disabled removes it
                      and ignores clientFrom and monitoringFrom.
                    enum:
                    - Managed
                    - Disabled
                    type: string
                  monitoringFrom:
                    description: |-
                      monitoringFrom lists who can reach metrics and health on port 8402, in
                      addition to the operator.
                    items:
                      description: NetworkPeer selects pods or an IP range, like a
                        NetworkPolicyPeer.
                      properties:
                        ipBlock:
                          description: ipBlock selects an IP range. It can't be combined
                            with a selector.
                          properties:
                            cidr:
                              description: cidr is the range, such as 10.0.0.0/8 or
                                2001:db8::/64.
                              maxLength: 64
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                              - message: must be a block of addresses, such as 10.0.0.0/8
                                rule: isCIDR(self)
                            except:
                              description: except lists ranges within cidr to exclude.
                              items:
                                maxLength: 64
                                type: string
                              maxItems: 16
                              type: array
                              x-kubernetes-list-type: atomic
                          required:
                          - cidr
                          type: object
                          x-kubernetes-validations:
                          - message: each block in except must be a part of cidr
                            rule: '!isCIDR(self.cidr) || !has(self.except) || self.except.all(e,
                              isCIDR(e) && cidr(self.cidr).containsCIDR(e) && cidr(self.cidr).prefixLength()
                              < cidr(e).prefixLength())'
                        namespaceSelector:
                          description: |-
                            namespaceSelector selects namespaces by label. An empty selector matches all
                            namespaces. The default is the RaftCluster's namespace.
                          properties:
                            matchExpressions:
                              description: matchExpressions is a list of label selector
                                requirements. The requirements are ANDed.
                              items:
                                description: |-
                                  A label selector requirement is a selector that contains values, a key, and an operator that
                                  relates the key and values.
                                properties:
                                  key:
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    description: |-
                                      operator represents a key's relationship to a set of values.
                                      Valid operators are In, NotIn, Exists and DoesNotExist.
                                    type: string
                                  values:
                                    description: |-
                                      values is an array of string values. If the operator is In or NotIn,
                                      the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                      the values array must be empty. This array is replaced during a strategic
                                      merge patch.
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        podSelector:
                          description: podSelector selects pods by label. An empty
                            selector matches all pods.
                          properties:
                            matchExpressions:
                              description: matchExpressions is a list of label selector
                                requirements. The requirements are ANDed.
                              items:
                                description: |-
                                  A label selector requirement is a selector that contains values, a key, and an operator that
                                  relates the key and values.
                                properties:
                                  key:
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    description: |-
                                      operator represents a key's relationship to a set of values.
                                      Valid operators are In, NotIn, Exists and DoesNotExist.
                                    type: string
                                  values:
                                    description: |-
                                      values is an array of string values. If the operator is In or NotIn,
                                      the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                      the values array must be empty. This array is replaced during a strategic
                                      merge patch.
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                      x-kubernetes-validations:
                      - message: a peer is either an ipBlock or selected by podSelector,
                          namespaceSelector or both
                        rule: has(self.ipBlock) != (has(self.podSelector) || has(self.namespaceSelector))
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              pod:
                default: {}
                description: pod customizes the members' pods. A change restarts them
                  one by one.
                properties:
                  affinity:
                    description: |-
                      affinity replaces the default, which prefers to put members in different
                      zones. Its nodeAffinity also applies to the backup and restore Jobs.
                    properties:
                      nodeAffinity:
                        description: Describes node affinity scheduling rules for
                          the pod.
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            description: |-
                              The scheduler will prefer to schedule pods to nodes that satisfy
                              the affinity expressions specified by this field, but it may choose
                              a node that violates one or more of the expressions. The node that is
                              most preferred is the one with the greatest sum of weights, i.e.
                              for each node that meets all of the scheduling requirements (resource
                              request, requiredDuringScheduling affinity expressions, etc.),
                              compute a sum by iterating through the elements of this field and adding
                              "weight" to the sum if the node matches the corresponding matchExpressions; the
                              node(s) with the highest sum are the most preferred.
                            items:
                              description: |-
                                An empty preferred scheduling term matches all objects with implicit weight 0
                                (i.e. it's a no-op). A null preferred scheduling term matches no objects (i.e. is also a no-op).
                              properties:
                                preference:
                                  description: A node selector term, associated with
                                    the corresponding weight.
                                  properties:
                                    matchExpressions:
                                      description: A list of node selector requirements
                                        by node's labels.
                                      items:
                                        description: |-
                                          A node selector requirement is a selector that contains values, a key, and an operator
                                          that relates the key and values.
                                        properties:
                                          key:
                                            description: The label key that the selector
                                              applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              Represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                            type: string
                                          values:
                                            description: |-
                                              An array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. If the operator is Gt or Lt, the values
                                              array must have a single element, which will be interpreted as an integer.
                                              This array is replaced during a strategic merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchFields:
                                      description: A list of node selector requirements
                                        by node's fields.
                                      items:
                                        description: |-
                                          A node selector requirement is a selector that contains values, a key, and an operator
                                          that relates the key and values.
                                        properties:
                                          key:
                                            description: The label key that the selector
                                              applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              Represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                            type: string
                                          values:
                                            description: |-
                                              An array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. If the operator is Gt or Lt, the values
                                              array must have a single element, which will be interpreted as an integer.
                                              This array is replaced during a strategic merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                  type: object
                                  x-kubernetes-map-type: atomic
                                weight:
                                  description: Weight associated with matching the
                                    corresponding nodeSelectorTerm, in the range 1-100.
                                  format: int32
                                  type: integer
                              required:
                              - preference
                              - weight
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          requiredDuringSchedulingIgnoredDuringExecution:
                            description: |-
                              If the affinity requirements specified by this field are not met at
                              scheduling time, the pod will not be scheduled onto the node.
                              If the affinity requirements specified by this field cease to be met
                              at some point during pod execution (e.g. due to an update), the system
                              may or may not try to eventually evict the pod from its node.
                            properties:
                              nodeSelectorTerms:
                                description: Required. A list of node selector terms.
                                  The terms are ORed.
                                items:
                                  description: |-
                                    A null or empty node selector term matches no objects. The requirements of
                                    them are ANDed.
                                    The TopologySelectorTerm type implements a subset of the NodeSelectorTerm.
                                  properties:
                                    matchExpressions:
                                      description: A list of node selector requirements
                                        by node's labels.
                                      items:
                                        description: |-
                                          A node selector requirement is a selector that contains values, a key, and an operator
                                          that relates the key and values.
                                        properties:
                                          key:
                                            description: The label key that the selector
                                              applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              Represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                            type: string
                                          values:
                                            description: |-
                                              An array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. If the operator is Gt or Lt, the values
                                              array must have a single element, which will be interpreted as an integer.
                                              This array is replaced during a strategic merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchFields:
                                      description: A list of node selector requirements
                                        by node's fields.
                                      items:
                                        description: |-
                                          A node selector requirement is a selector that contains values, a key, and an operator
                                          that relates the key and values.
                                        properties:
                                          key:
                                            description: The label key that the selector
                                              applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              Represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                            type: string
                                          values:
                                            description: |-
                                              An array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. If the operator is Gt or Lt, the values
                                              array must have a single element, which will be interpreted as an integer.
                                              This array is replaced during a strategic merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                  type: object
                                  x-kubernetes-map-type: atomic
                                type: array
                                x-kubernetes-list-type: atomic
                            required:
                            - nodeSelectorTerms
                            type: object
                            x-kubernetes-map-type: atomic
                        type: object
                      podAffinity:
                        description: Describes pod affinity scheduling rules (e.g.
                          co-locate this pod in the same node, zone, etc. as some
                          other pod(s)).
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            description: |-
                              The scheduler will prefer to schedule pods to nodes that satisfy
                              the affinity expressions specified by this field, but it may choose
                              a node that violates one or more of the expressions. The node that is
                              most preferred is the one with the greatest sum of weights, i.e.
                              for each node that meets all of the scheduling requirements (resource
                              request, requiredDuringScheduling affinity expressions, etc.),
                              compute a sum by iterating through the elements of this field and adding
                              "weight" to the sum if the node has pods which matches the corresponding podAffinityTerm; the
                              node(s) with the highest sum are the most preferred.
                            items:
                              description: The weights of all of the matched WeightedPodAffinityTerm
                                fields are added per-node to find the most preferred
                                node(s)
                              properties:
                                podAffinityTerm:
                                  description: Required. A pod affinity term, associated
                                    with the corresponding weight.
                                  properties:
                                    labelSelector:
                                      description: |-
                                        A label query over a set of resources, in this case pods.
                                        If it's null, this PodAffinityTerm matches with no Pods.
                                      properties:
                                        matchExpressions:
                                          description: matchExpressions is a list
                                            of label selector requirements. The requirements
                                            are ANDed.
                                          items:
                                            description: |-
                                              A label selector requirement is a selector that contains values, a key, and an operator that
                                              relates the key and values.
                                            properties:
                                              key:
                                                description: key is the label key
                                                  that the selector applies to.
                                                type: string
                                              operator:
                                                description: |-
                                                  operator represents a key's relationship to a set of values.
                                                  Valid operators are In, NotIn, Exists and DoesNotExist.
                                                type: string
                                              values:
                                                description: |-
                                                  values is an array of string values. If the operator is In or NotIn,
                                                  the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                  the values array must be empty. This array is replaced during a strategic
                                                  merge patch.
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          description: |-
                                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                            map is equivalent to an element of matchExpressions, whose key field is "key", the
                                            operator is "In", and the values array contains only "value". The requirements are ANDed.
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    matchLabelKeys:
                                      description: |-
                                        MatchLabelKeys is a set of pod label keys to select which pods will
                                        be taken into consideration. The keys are used to lookup values from the
                                        incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                        to select the group of existing pods which pods will be taken into consideration
                                        for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                        pod labels will be ignored. The default value is empty.
                                        The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                        Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    mismatchLabelKeys:
                                      description: |-
                                        MismatchLabelKeys is a set of pod label keys to select which pods will
                                        be taken into consideration. The keys are used to lookup values from the
                                        incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                        to select the group of existing pods which pods will be taken into consideration
                                        for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                        pod labels will be ignored. The default value is empty.
                                        The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                        Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    namespaceSelector:
                                      description: |-
                                        A label query over the set of namespaces that the term applies to.
                                        The term is applied to the union of the namespaces selected by this field
                                        and the ones listed in the namespaces field.
                                        null selector and null or empty namespaces list means "this pod's namespace".
                                        An empty selector ({}) matches all namespaces.
                                      properties:
                                        matchExpressions:
                                          description: matchExpressions is a list
                                            of label selector requirements. The requirements
                                            are ANDed.
                                          items:
                                            description: |-
                                              A label selector requirement is a selector that contains values, a key, and an operator that
                                              relates the key and values.
                                            properties:
                                              key:
                                                description: key is the label key
                                                  that the selector applies to.
                                                type: string
                                              operator:
                                                description: |-
                                                  operator represents a key's relationship to a set of values.
                                                  Valid operators are In, NotIn, Exists and DoesNotExist.
                                                type: string
                                              values:
                                                description: |-
                                                  values is an array of string values. If the operator is In or NotIn,
                                                  the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                  the values array must be empty. This array is replaced during a strategic
                                                  merge patch.
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          description: |-
                                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                            map is equivalent to an element of matchExpressions, whose key field is "key", the
                                            operator is "In", and the values array contains only "value". The requirements are ANDed.
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    namespaces:
                                      description: |-
                                        namespaces specifies a static list of namespace names that the term applies to.
                                        The term is applied to the union of the namespaces listed in this field
                                        and the ones selected by namespaceSelector.
                                        null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    topologyKey:
                                      description: |-
                                        This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                        the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                        whose value of the label with key topologyKey matches that of any node on which any of the
                                        selected pods is running.
                                        Empty topologyKey is not allowed.
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  description: |-
                                    weight associated with matching the corresponding podAffinityTerm,
                                    in the range 1-100.
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          requiredDuringSchedulingIgnoredDuringExecution:
                            description: |-
                              If the affinity requirements specified by this field are not met at
                              scheduling time, the pod will not be scheduled onto the node.
                              If the affinity requirements specified by this field cease to be met
                              at some point during pod execution (e.g. due to a pod label update), the
                              system may or may not try to eventually evict the pod from its node.
                              When there are multiple elements, the lists of nodes corresponding to each
                              podAffinityTerm are intersected, i.e. all terms must be satisfied.
                            items:
                              description: |-
                                Defines a set of pods (namely those matching the labelSelector
                                relative to the given namespace(s)) that this pod should be
                                co-located (affinity) or not co-located (anti-affinity) with,
                                where co-located is defined as running on a node whose value of
                                the label with key <topologyKey> matches that of any node on which
                                a pod of the set of pods is running
                              properties:
                                labelSelector:
                                  description: |-
                                    A label query over a set of resources, in this case pods.
                                    If it's null, this PodAffinityTerm matches with no Pods.
                                  properties:
                                    matchExpressions:
                                      description: matchExpressions is a list of label
                                        selector requirements. The requirements are
                                        ANDed.
                                      items:
                                        description: |-
                                          A label selector requirement is a selector that contains values, a key, and an operator that
                                          relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that
                                              the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              operator represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: |-
                                              values is an array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. This array is replaced during a strategic
                                              merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: |-
                                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                matchLabelKeys:
                                  description: |-
                                    MatchLabelKeys is a set of pod label keys to select which pods will
                                    be taken into consideration. The keys are used to lookup values from the
                                    incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                    to select the group of existing pods which pods will be taken into consideration
                                    for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                    pod labels will be ignored. The default value is empty.
                                    The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                    Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                mismatchLabelKeys:
                                  description: |-
                                    MismatchLabelKeys is a set of pod label keys to select which pods will
                                    be taken into consideration. The keys are used to lookup values from the
                                    incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                    to select the group of existing pods which pods will be taken into consideration
                                    for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                    pod labels will be ignored. The default value is empty.
                                    The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                    Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  description: |-
                                    A label query over the set of namespaces that the term applies to.
                                    The term is applied to the union of the namespaces selected by this field
                                    and the ones listed in the namespaces field.
                                    null selector and null or empty namespaces list means "this pod's namespace".
                                    An empty selector ({}) matches all namespaces.
                                  properties:
                                    matchExpressions:
                                      description: matchExpressions is a list of label
                                        selector requirements. The requirements are
                                        ANDed.
                                      items:
                                        description: |-
                                          A label selector requirement is a selector that contains values, a key, and an operator that
                                          relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that
                                              the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              operator represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: |-
                                              values is an array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. This array is replaced during a strategic
                                              merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: |-
                                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                namespaces:
                                  description: |-
                                    namespaces specifies a static list of namespace names that the term applies to.
                                    The term is applied to the union of the namespaces listed in this field
                                    and the ones selected by namespaceSelector.
                                    null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                topologyKey:
                                  description: |-
                                    This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                    the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                    whose value of the label with key topologyKey matches that of any node on which any of the
                                    selected pods is running.
                                    Empty topologyKey is not allowed.
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                        type: object
                      podAntiAffinity:
                        description: Describes pod anti-affinity scheduling rules
                          (e.g. avoid putting this pod in the same node, zone, etc.
                          as some other pod(s)).
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            description: |-
                              The scheduler will prefer to schedule pods to nodes that satisfy
                              the anti-affinity expressions specified by this field, but it may choose
                              a node that violates one or more of the expressions. The node that is
                              most preferred is the one with the greatest sum of weights, i.e.
                              for each node that meets all of the scheduling requirements (resource
                              request, requiredDuringScheduling anti-affinity expressions, etc.),
                              compute a sum by iterating through the elements of this field and subtracting
                              "weight" from the sum if the node has pods which matches the corresponding podAffinityTerm; the
                              node(s) with the highest sum are the most preferred.
                            items:
                              description: The weights of all of the matched WeightedPodAffinityTerm
                                fields are added per-node to find the most preferred
                                node(s)
                              properties:
                                podAffinityTerm:
                                  description: Required. A pod affinity term, associated
                                    with the corresponding weight.
                                  properties:
                                    labelSelector:
                                      description: |-
                                        A label query over a set of resources, in this case pods.
                                        If it's null, this PodAffinityTerm matches with no Pods.
                                      properties:
                                        matchExpressions:
                                          description: matchExpressions is a list
                                            of label selector requirements. The requirements
                                            are ANDed.
                                          items:
                                            description: |-
                                              A label selector requirement is a selector that contains values, a key, and an operator that
                                              relates the key and values.
                                            properties:
                                              key:
                                                description: key is the label key
                                                  that the selector applies to.
                                                type: string
                                              operator:
                                                description: |-
                                                  operator represents a key's relationship to a set of values.
                                                  Valid operators are In, NotIn, Exists and DoesNotExist.
                                                type: string
                                              values:
                                                description: |-
                                                  values is an array of string values. If the operator is In or NotIn,
                                                  the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                  the values array must be empty. This array is replaced during a strategic
                                                  merge patch.
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          description: |-
                                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                            map is equivalent to an element of matchExpressions, whose key field is "key", the
                                            operator is "In", and the values array contains only "value". The requirements are ANDed.
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    matchLabelKeys:
                                      description: |-
                                        MatchLabelKeys is a set of pod label keys to select which pods will
                                        be taken into consideration. The keys are used to lookup values from the
                                        incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                        to select the group of existing pods which pods will be taken into consideration
                                        for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                        pod labels will be ignored. The default value is empty.
                                        The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                        Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    mismatchLabelKeys:
                                      description: |-
                                        MismatchLabelKeys is a set of pod label keys to select which pods will
                                        be taken into consideration. The keys are used to lookup values from the
                                        incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                        to select the group of existing pods which pods will be taken into consideration
                                        for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                        pod labels will be ignored. The default value is empty.
                                        The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                        Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    namespaceSelector:
                                      description: |-
                                        A label query over the set of namespaces that the term applies to.
                                        The term is applied to the union of the namespaces selected by this field
                                        and the ones listed in the namespaces field.
                                        null selector and null or empty namespaces list means "this pod's namespace".
                                        An empty selector ({}) matches all namespaces.
                                      properties:
                                        matchExpressions:
                                          description: matchExpressions is a list
                                            of label selector requirements. The requirements
                                            are ANDed.
                                          items:
                                            description: |-
                                              A label selector requirement is a selector that contains values, a key, and an operator that
                                              relates the key and values.
                                            properties:
                                              key:
                                                description: key is the label key
                                                  that the selector applies to.
                                                type: string
                                              operator:
                                                description: |-
                                                  operator represents a key's relationship to a set of values.
                                                  Valid operators are In, NotIn, Exists and DoesNotExist.
                                                type: string
                                              values:
                                                description: |-
                                                  values is an array of string values. If the operator is In or NotIn,
                                                  the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                  the values array must be empty. This array is replaced during a strategic
                                                  merge patch.
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          description: |-
                                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                            map is equivalent to an element of matchExpressions, whose key field is "key", the
                                            operator is "In", and the values array contains only "value". The requirements are ANDed.
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    namespaces:
                                      description: |-
                                        namespaces specifies a static list of namespace names that the term applies to.
                                        The term is applied to the union of the namespaces listed in this field
                                        and the ones selected by namespaceSelector.
                                        null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    topologyKey:
                                      description: |-
                                        This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                        the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                        whose value of the label with key topologyKey matches that of any node on which any of the
                                        selected pods is running.
                                        Empty topologyKey is not allowed.
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  description: |-
                                    weight associated with matching the corresponding podAffinityTerm,
                                    in the range 1-100.
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          requiredDuringSchedulingIgnoredDuringExecution:
                            description: |-
                              If the anti-affinity requirements specified by this field are not met at
                              scheduling time, the pod will not be scheduled onto the node.
                              If the anti-affinity requirements specified by this field cease to be met
                              at some point during pod execution (e.g. due to a pod label update), the
                              system may or may not try to eventually evict the pod from its node.
                              When there are multiple elements, the lists of nodes corresponding to each
                              podAffinityTerm are intersected, i.e. all terms must be satisfied.
                            items:
                              description: |-
                                Defines a set of pods (namely those matching the labelSelector
                                relative to the given namespace(s)) that this pod should be
                                co-located (affinity) or not co-located (anti-affinity) with,
                                where co-located is defined as running on a node whose value of
                                the label with key <topologyKey> matches that of any node on which
                                a pod of the set of pods is running
                              properties:
                                labelSelector:
                                  description: |-
                                    A label query over a set of resources, in this case pods.
                                    If it's null, this PodAffinityTerm matches with no Pods.
                                  properties:
                                    matchExpressions:
                                      description: matchExpressions is a list of label
                                        selector requirements. The requirements are
                                        ANDed.
                                      items:
                                        description: |-
                                          A label selector requirement is a selector that contains values, a key, and an operator that
                                          relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that
                                              the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              operator represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: |-
                                              values is an array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. This array is replaced during a strategic
                                              merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: |-
                                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                matchLabelKeys:
                                  description: |-
                                    MatchLabelKeys is a set of pod label keys to select which pods will
                                    be taken into consideration. The keys are used to lookup values from the
                                    incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                    to select the group of existing pods which pods will be taken into consideration
                                    for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                    pod labels will be ignored. The default value is empty.
                                    The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                    Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                mismatchLabelKeys:
                                  description: |-
                                    MismatchLabelKeys is a set of pod label keys to select which pods will
                                    be taken into consideration. The keys are used to lookup values from the
                                    incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                    to select the group of existing pods which pods will be taken into consideration
                                    for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                    pod labels will be ignored. The default value is empty.
                                    The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                    Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  description: |-
                                    A label query over the set of namespaces that the term applies to.
                                    The term is applied to the union of the namespaces selected by this field
                                    and the ones listed in the namespaces field.
                                    null selector and null or empty namespaces list means "this pod's namespace".
                                    An empty selector ({}) matches all namespaces.
                                  properties:
                                    matchExpressions:
                                      description: matchExpressions is a list of label
                                        selector requirements. The requirements are
                                        ANDed.
                                      items:
                                        description: |-
                                          A label selector requirement is a selector that contains values, a key, and an operator that
                                          relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that
                                              the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              operator represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: |-
                                              values is an array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. This array is replaced during a strategic
                                              merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: |-
                                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                namespaces:
                                  description: |-
                                    namespaces specifies a static list of namespace names that the term applies to.
                                    The term is applied to the union of the namespaces listed in this field
                                    and the ones selected by namespaceSelector.
                                    null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                topologyKey:
                                  description: |-
                                    This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                    the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                    whose value of the label with key topologyKey matches that of any node on which any of the
                                    selected pods is running.
                                    Empty topologyKey is not allowed.
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                        type: object
                    type: object
                  annotations:
                    additionalProperties:
                      type: string
                    description: annotations are added to the pods.
                    maxProperties: 32
                    nullable: true
                    type: object
                    x-kubernetes-validations:
                    - message: annotations under conclave.dev/ belong to the operator
                      rule: self.all(k, !k.startsWith('conclave.dev/'))
                  labels:
                    additionalProperties:
                      type: string
                    description: labels are added to the pods.
                    maxProperties: 32
                    nullable: true
                    type: object
                    x-kubernetes-validations:
                    - message: labels under conclave.dev/ and app.kubernetes.io/ belong
                        to the operator, except app.kubernetes.io/version
                      rule: self.all(k, !k.startsWith('conclave.dev/') && (!k.startsWith('app.kubernetes.io/')
                        || k == 'app.kubernetes.io/version'))
                  nodeSelector:
                    additionalProperties:
                      type: string
                    description: nodeSelector restricts the pods to nodes with these
                      labels.
                    maxProperties: 32
                    nullable: true
                    type: object
                  priorityClassName:
                    description: priorityClassName names the pods' PriorityClass.
                    maxLength: 253
                    type: string
                  resources:
                    description: resources sets each member's requests and limits.
                    nullable: true
                    properties:
                      limits:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: |-
                          limits cap the pod's resources. A member's memory limit also bounds the size of
                          the store.
                        maxProperties: 16
                        nullable: true
                        type: object
                      requests:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: requests are the resources reserved for the pod.
                        maxProperties: 16
                        nullable: true
                        type: object
                    type: object
                  securityContext:
                    description: |-
                      securityContext replaces the default user, group and fsGroup, all 65532.
                      An empty object leaves all three to the platform, as OpenShift requires.
                    properties:
                      fsGroup:
                        description: |-
                          fsGroup is the group that gives a member access to its volume, tokens and
                          certificates. Omit it only on a platform that assigns one.
                        format: int64
                        maximum: 2147483647
                        minimum: 0
                        type: integer
                      runAsGroup:
                        description: runAsGroup is the primary group ID.
                        format: int64
                        maximum: 2147483647
                        minimum: 0
                        type: integer
                      runAsUser:
                        description: runAsUser is the user ID. Members never run as
                          root.
                        format: int64
                        maximum: 2147483647
                        minimum: 1
                        type: integer
                    type: object
                  spreadAcross:
                    description: |-
                      spreadAcross requires spreading, in addition to affinity and
                      topologySpreadConstraints. Nodes runs each member on its own node. Zones also
                      spreads them evenly over at least three zones. A pod that doesn't fit stays
                      Pending. Without this field, spreading is only a preference.
                    enum:
                    - Nodes
                    - Zones
                    type: string
                  terminationGracePeriodSeconds:
                    default: 30
                    description: |-
                      terminationGracePeriodSeconds is the time that a member has to transfer
                      leadership, drain its clients and close its log.
                    format: int64
                    maximum: 600
                    minimum: 10
                    type: integer
                  tolerations:
                    description: tolerations are copied to the pods.
                    items:
                      description: |-
                        The pod this Toleration is attached to tolerates any taint that matches
                        the triple <key,value,effect> using the matching operator <operator>.
                      properties:
                        effect:
                          description: |-
                            Effect indicates the taint effect to match. Empty means match all taint effects.
                            When specified, allowed values are NoSchedule, PreferNoSchedule and NoExecute.
                          type: string
                        key:
                          description: |-
                            Key is the taint key that the toleration applies to. Empty means match all taint keys.
                            If the key is empty, operator must be Exists; this combination means to match all values and all keys.
                          type: string
                        operator:
                          description: |-
                            Operator represents a key's relationship to the value.
                            Valid operators are Exists, Equal, Lt, and Gt. Defaults to Equal.
                            Exists is equivalent to wildcard for value, so that a pod can
                            tolerate all taints of a particular category.
                            Lt and Gt perform numeric comparisons (requires feature gate TaintTolerationComparisonOperators).
                          type: string
                        tolerationSeconds:
                          description: |-
                            TolerationSeconds represents the period of time the toleration (which must be
                            of effect NoExecute, otherwise this field is ignored) tolerates the taint. By default,
                            it is not set, which means tolerate the taint forever (do not evict). Zero and
                            negative values will be treated as 0 (evict immediately) by the system.
                          format: int64
                          type: integer
                        value:
                          description: |-
                            Value is the taint value the toleration matches to.
                            If the operator is Exists, the value should be empty, otherwise just a regular string.
                          type: string
                      type: object
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                  topologySpreadConstraints:
                    description: |-
                      topologySpreadConstraints replaces the default preference for different nodes
                      and zones. An empty list disables spreading. A constraint without a
                      labelSelector counts this cluster's members.
                    items:
                      description: TopologySpreadConstraint specifies how to spread
                        matching pods among the given topology.
                      properties:
                        labelSelector:
                          description: |-
                            LabelSelector is used to find matching pods.
                            Pods that match this label selector are counted to determine the number of pods
                            in their corresponding topology domain.
                          properties:
                            matchExpressions:
                              description: matchExpressions is a list of label selector
                                requirements. The requirements are ANDed.
                              items:
                                description: |-
                                  A label selector requirement is a selector that contains values, a key, and an operator that
                                  relates the key and values.
                                properties:
                                  key:
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    description: |-
                                      operator represents a key's relationship to a set of values.
                                      Valid operators are In, NotIn, Exists and DoesNotExist.
                                    type: string
                                  values:
                                    description: |-
                                      values is an array of string values. If the operator is In or NotIn,
                                      the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                      the values array must be empty. This array is replaced during a strategic
                                      merge patch.
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        matchLabelKeys:
                          description: |-
                            MatchLabelKeys is a set of pod label keys to select the pods over which
                            spreading will be calculated. The keys are used to lookup values from the
                            incoming pod labels, those key-value labels are ANDed with labelSelector
                            to select the group of existing pods over which spreading will be calculated
                            for the incoming pod. The same key is forbidden to exist in both MatchLabelKeys and LabelSelector.
                            MatchLabelKeys cannot be set when LabelSelector isn't set.
                            Keys that don't exist in the incoming pod labels will
                            be ignored. A null or empty list means only match against labelSelector.

                            This is a beta field and requires the MatchLabelKeysInPodTopologySpread feature gate to be enabled (enabled by default).
                          items:
                            type: string
                          type: array
                          x-kubernetes-list-type: atomic
                        maxSkew:
                          description: |-
                            MaxSkew describes the degree to which pods may be unevenly distributed.
                            When `whenUnsatisfiable=DoNotSchedule`, it is the maximum permitted difference
                            between the number of matching pods in the target topology and the global minimum.
                            The global minimum is the minimum number of matching pods in an eligible domain
                            or zero if the number of eligible domains is less than MinDomains.
                            For example, in a 3-zone cluster, MaxSkew is set to 1, and pods with the same
                            labelSelector spread as 2/2/1:
                            In this case, the global minimum is 1.
                            | zone1 | zone2 | zone3 |
                            |  P P  |  P P  |   P   |
                            - if MaxSkew is 1, incoming pod can only be scheduled to zone3 to become 2/2/2;
                            scheduling it onto zone1(zone2) would make the ActualSkew(3-1) on zone1(zone2)
                            violate MaxSkew(1).
                            - if MaxSkew is 2, incoming pod can be scheduled onto any zone.
                            When `whenUnsatisfiable=ScheduleAnyway`, it is used to give higher precedence
                            to topologies that satisfy it.
                            It's a required field. Default value is 1 and 0 is not allowed.
                          format: int32
                          type: integer
                        minDomains:
                          description: |-
                            MinDomains indicates a minimum number of eligible domains.
                            When the number of eligible domains with matching topology keys is less than minDomains,
                            Pod Topology Spread treats "global minimum" as 0, and then the calculation of Skew is performed.
                            And when the number of eligible domains with matching topology keys equals or greater than minDomains,
                            this value has no effect on scheduling.
                            As a result, when the number of eligible domains is less than minDomains,
                            scheduler won't schedule more than maxSkew Pods to those domains.
                            If value is nil, the constraint behaves as if MinDomains is equal to 1.
                            Valid values are integers greater than 0.
                            When value is not nil, WhenUnsatisfiable must be DoNotSchedule.

                            For example, in a 3-zone cluster, MaxSkew is set to 2, MinDomains is set to 5 and pods with the same
                            labelSelector spread as 2/2/2:
                            | zone1 | zone2 | zone3 |
                            |  P P  |  P P  |  P P  |
                            The number of domains is less than 5(MinDomains), so "global minimum" is treated as 0.
                            In this situation, new pod with the same labelSelector cannot be scheduled,
                            because computed skew will be 3(3 - 0) if new Pod is scheduled to any of the three zones,
                            it will violate MaxSkew.
                          format: int32
                          type: integer
                        nodeAffinityPolicy:
                          description: |-
                            NodeAffinityPolicy indicates how we will treat Pod's nodeAffinity/nodeSelector
                            when calculating pod topology spread skew. Options are:
                            - Honor: only nodes matching nodeAffinity/nodeSelector are included in the calculations.
                            - Ignore: nodeAffinity/nodeSelector are ignored. All nodes are included in the calculations.

                            If this value is nil, the behavior is equivalent to the Honor policy.
                          type: string
                        nodeTaintsPolicy:
                          description: |-
                            NodeTaintsPolicy indicates how we will treat node taints when calculating
                            pod topology spread skew. Options are:
                            - Honor: nodes without taints, along with tainted nodes for which the incoming pod
                            has a toleration, are included.
                            - Ignore: node taints are ignored. All nodes are included.

                            If this value is nil, the behavior is equivalent to the Ignore policy.
                          type: string
                        topologyKey:
                          description: |-
                            TopologyKey is the key of node labels. Nodes that have a label with this key
                            and identical values are considered to be in the same topology.
                            We consider each <key, value> as a "bucket", and try to put balanced number
                            of pods into each bucket.
                            We define a domain as a particular instance of a topology.
                            Also, we define an eligible domain as a domain whose nodes meet the requirements of
                            nodeAffinityPolicy and nodeTaintsPolicy.
                            e.g. If TopologyKey is "kubernetes.io/hostname", each Node is a domain of that topology.
                            And, if TopologyKey is "topology.kubernetes.io/zone", each zone is a domain of that topology.
                            It's a required field.
                          type: string
                        whenUnsatisfiable:
                          description: |-
                            WhenUnsatisfiable indicates how to deal with a pod if it doesn't satisfy
                            the spread constraint.
                            - DoNotSchedule (default) tells the scheduler not to schedule it.
                            - ScheduleAnyway tells the scheduler to schedule the pod in any location,
                              but giving higher precedence to topologies that would help reduce the
                              skew.
                            A constraint is considered "Unsatisfiable" for an incoming pod
                            if and only if every possible node assignment for that pod would violate
                            "MaxSkew" on some topology.
                            For example, in a 3-zone cluster, MaxSkew is set to 1, and pods with the same
                            labelSelector spread as 3/1/1:
                            | zone1 | zone2 | zone3 |
                            | P P P |   P   |   P   |
                            If WhenUnsatisfiable is set to DoNotSchedule, incoming pod can only be scheduled
                            to zone2(zone3) to become 3/2/1(3/1/2) as ActualSkew(2-1) on zone2(zone3) satisfies
                            MaxSkew(1). In other words, the cluster can still be imbalanced, but scheduler
                            won't make it *more* imbalanced.
                            It's a required field.
                          type: string
                      required:
                      - maxSkew
                      - topologyKey
                      - whenUnsatisfiable
                      type: object
                    maxItems: 8
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              raft:
                default: {}
                description: |-
                  raft sets Raft timeouts and the snapshot threshold. A change restarts the
                  pods one by one.
                properties:
                  electionTimeoutMaxMilliseconds:
                    default: 1000
                    description: |-
                      electionTimeoutMaxMilliseconds is the longest election timeout, and must
                      exceed the minimum. Each member picks a random timeout between the two.
                      A member leaves the client Service when the leader hasn't heard from it for three
                      times this timeout, and at least 3 s.
                    format: int32
                    maximum: 120000
                    minimum: 60
                    multipleOf: 10
                    type: integer
                  electionTimeoutMinMilliseconds:
                    default: 500
                    description: |-
                      electionTimeoutMinMilliseconds is the shortest time that a member waits for a
                      leader before it starts an election. It must be at least five heartbeat
                      intervals.
                    format: int32
                    maximum: 60000
                    minimum: 50
                    multipleOf: 10
                    type: integer
                  heartbeatIntervalMilliseconds:
                    default: 100
                    description: heartbeatIntervalMilliseconds is the time between
                      the leader's heartbeats.
                    format: int32
                    maximum: 10000
                    minimum: 10
                    multipleOf: 10
                    type: integer
                  snapshotThresholdEntries:
                    default: 50000
                    description: |-
                      snapshotThresholdEntries is the number of log entries after which a member
                      takes a snapshot and compacts its log.
                    format: int64
                    maximum: 10000000
                    minimum: 100
                    type: integer
                type: object
                x-kubernetes-validations:
                - message: electionTimeoutMinMilliseconds must be at least five times
                    heartbeatIntervalMilliseconds
                  rule: '!has(self.electionTimeoutMinMilliseconds) || !has(self.heartbeatIntervalMilliseconds)
                    || self.electionTimeoutMinMilliseconds >= 5 * self.heartbeatIntervalMilliseconds'
                - message: electionTimeoutMaxMilliseconds must be above electionTimeoutMinMilliseconds,
                    or votes keep splitting
                  rule: '!has(self.electionTimeoutMaxMilliseconds) || !has(self.electionTimeoutMinMilliseconds)
                    || self.electionTimeoutMaxMilliseconds > self.electionTimeoutMinMilliseconds'
              reconcilePolicy:
                default: Managed
                description: |-
                  reconcilePolicy Paused stops the operator from changing anything except the
                  status. It then neither takes a silent member out of the client Service nor puts one back.
                enum:
                - Managed
                - Paused
                type: string
              recovery:
                default: {}
                description: recovery controls recovery from lost members.
                properties:
                  memberReplacement:
                    default: {}
                    description: |-
                      memberReplacement controls the replacement of unreachable members. A member
                      that starts with an empty volume is replaced at once in either mode.
                    properties:
                      afterSeconds:
                        default: 600
                        description: |-
                          afterSeconds is how long a member must be unreachable, for both the leader
                          and the operator, before it counts as lost. The cause must have lasted as long,
                          and be a problem that a new volume may fix, such as a failing mount or a crash loop.
                          A pod never counts as lost while it is terminating, or while it lacks its image,
                          configuration or memory. Neither does a forked member, or a stale member that the
                          operator can reach.
                        format: int32
                        maximum: 604800
                        minimum: 60
                        type: integer
                      mode:
                        default: Automatic
                        description: |-
                          mode Automatic replaces a lost member and deletes its volume, if the other
                          members form a quorum. Manual waits for the member indefinitely.
                        enum:
                        - Automatic
                        - Manual
                        type: string
                    type: object
                  quorumLoss:
                    default: {}
                    description: |-
                      quorumLoss rebuilds the cluster from one survivor after a majority of voters
                      is permanently lost. Acknowledged writes that the survivor lacks are lost.
                    properties:
                      confirmClusterID:
                        description: |-
                          confirmClusterID must equal status.clusterID, to confirm that you accept the
                          data loss. Recovery changes the ID, so the request applies only once.
                        maxLength: 32
                        pattern: ^([0-9a-f]{32})?$
                        type: string
                      mode:
                        default: Manual
                        description: |-
                          mode is always Manual: recovery starts only when you set survivor and
                          confirmClusterID.
                        enum:
                        - Manual
                        type: string
                      survivor:
                        description: |-
                          survivor names the member to recover from. The cluster gets a new ID, and all
                          other volumes are deleted. Recovery doesn't start while there is a leader, or
                          while enough volumes remain for a quorum.
                        maxLength: 63
                        pattern: ^([a-z]([-a-z0-9]*[a-z0-9])?)?$
                        type: string
                    type: object
                type: object
              replicas:
                default: 3
                description: |-
                  replicas is the number of members. It is odd, because an even number
                  tolerates no extra failure. The operator scales one member at a time and
                  removes the highest ordinal first.
                enum:
                - 1
                - 3
                - 5
                - 7
                format: int32
                type: integer
              restartedTime:
                description: |-
                  restartedTime restarts the pods one by one, the leader last, whenever its
                  value changes. Any time works; the current time is customary.
                format: date-time
                type: string
              storage:
                default: {}
                description: storage configures each member's volume.
                properties:
                  retention:
                    default: {}
                    description: retention controls whether unused volumes are deleted.
                    properties:
                      whenDeleted:
                        default: Retain
                        description: |-
                          whenDeleted applies when the RaftCluster is deleted. A new RaftCluster with
                          the same name and replicas reuses retained volumes. Cloned, snapshot-restored
                          and unlabeled claims are always retained.
                        enum:
                        - Retain
                        - Delete
                        type: string
                      whenScaled:
                        default: Delete
                        description: |-
                          whenScaled applies once a scale-in has removed a member. The cluster never
                          reuses such a volume: delete a retained claim before you scale out again.
                        enum:
                        - Retain
                        - Delete
                        type: string
                    type: object
                  size:
                    anyOf:
                    - type: integer
                    - type: string
                    default: 1Gi
                    description: |-
                      size is the volume size. You can raise it if the StorageClass allows
                      expansion; volumes grow one at a time. You can lower it only before the
                      cluster has formed or while an expansion is incomplete.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: size must be above zero
                      rule: quantity(string(self)).isGreaterThan(quantity('0'))
                  storageClassName:
                    description: |-
                      storageClassName names the StorageClass. Omit it for the default class, or
                      set "" for no class. You can change it only while the cluster has no member,
                      volume or running pod.
                    maxLength: 253
                    type: string
                type: object
              store:
                description: |-
                  store sets the store's quota, history and feature level, and declares its
                  namespaces. A change restarts no pod.
                nullable: true
                properties:
                  featureLevel:
                    description: |-
                      featureLevel raises the store to this level once every member supports it. The level
                      never falls, so a lower value has no effect. After a raise, releases that lack the
                      level can no longer run the store. The manual's page on upgrades lists the levels.
                    format: int64
                    maximum: 65535
                    minimum: 1
                    type: integer
                  history:
                    description: history limits the past revisions that the store
                      keeps.
                    nullable: true
                    properties:
                      ageSeconds:
                        description: ageSeconds is how long the store keeps a revision.
                        format: int64
                        maximum: 315360000
                        minimum: 1
                        type: integer
                      revisions:
                        description: |-
                          revisions is how many of the newest revisions the store keeps even when they
                          are older than ageSeconds.
                        format: int64
                        maximum: 10000000
                        minimum: 1
                        type: integer
                      size:
                        anyOf:
                        - type: integer
                        - type: string
                        description: |-
                          size limits history, from 1Mi to 64Gi. Above it, the store prunes the oldest
                          revisions permanently, regardless of ageSeconds and revisions.
                          It takes them from the namespaces that hold most. A new store gets 256Mi, or less
                          to fit its members.
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be from 1Mi to 64Gi
                          rule: quantity(string(self)).compareTo(quantity('1Mi'))
                            >= 0 && quantity(string(self)).compareTo(quantity('64Gi'))
                            <= 0
                      versions:
                        description: |-
                          versions is how many of each key's last writes can still be read and reverted
                          after their revisions are pruned. They take at most half of a full history. With 0, the
                          store forgets them. Until it is set, a new store keeps 3, or 0 while ageSeconds is
                          below 7 days. status.store.history.versions shows the value in effect.
                        format: int64
                        maximum: 10
                        minimum: 0
                        type: integer
                    type: object
                  namespaces:
                    description: |-
                      namespaces declares the rules, sensitive prefixes and quotas of store namespaces.
                      Removing an entry, or the whole field, removes the rules that it declared. Sensitive
                      prefixes and quotas stay in force.
                    items:
                      description: |-
                        StoreNamespace declares the rules and limits of one store namespace. The operator
                        enforces the fields that are set. A removed quota or sensitive prefix stays in force.
                      properties:
                        name:
                          description: name is the store namespace. List each name
                            once.
                          maxLength: 63
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        quota:
                          anyOf:
                          - type: integer
                          - type: string
                          description: |-
                            quota limits the namespace's current keys and values, such as 8Mi. Lowering it
                            deletes nothing.
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        rules:
                          description: |-
                            rules replace the namespace's access rules. An empty list removes all rules.
                            Removing the field removes the rules that it declared.
                          items:
                            description: AccessRule gives every subject in who every
                              permission in may on all of keys.
                            properties:
                              keys:
                                description: |-
                                  keys lists keys and prefixes. An entry that is empty or ends in "/" is a prefix.
                                  There are no wildcards.
                                items:
                                  maxLength: 512
                                  pattern: ^([^/*]+(/[^/*]+)*/?)?$
                                  type: string
                                maxItems: 64
                                minItems: 1
                                type: array
                                x-kubernetes-list-type: atomic
                              may:
                                description: |-
                                  may lists permissions: read, write, rollback, schemas, settings or access.
                                  No permission implies another.
                                items:
                                  enum:
                                  - read
                                  - write
                                  - rollback
                                  - schemas
                                  - settings
                                  - access
                                  type: string
                                maxItems: 6
                                minItems: 1
                                type: array
                                x-kubernetes-list-type: atomic
                              who:
                                description: |-
                                  who lists subjects, such as serviceaccount:shop/web, serviceaccounts:shop,
                                  team:platform or token:ci. The subject anonymous matches every caller.
                                items:
                                  maxLength: 332
                                  pattern: ^(anonymous|serviceaccount:[-a-z0-9]+/[-a-z0-9.]+|(serviceaccounts|configsets|configexports|configchannels):[-a-z0-9]+|(token|user|group|person):\S+|team:.+)$
                                  type: string
                                maxItems: 64
                                minItems: 1
                                type: array
                                x-kubernetes-list-type: atomic
                            required:
                            - keys
                            - may
                            - who
                            type: object
                          maxItems: 1000
                          type: array
                          x-kubernetes-list-type: atomic
                        sensitive:
                          description: |-
                            sensitive lists key prefixes that need a rule in every mode, and whose values
                            clients hide. The operator adds prefixes and never removes one.
                          items:
                            maxLength: 512
                            type: string
                          maxItems: 16
                          type: array
                          x-kubernetes-list-type: atomic
                      required:
                      - name
                      type: object
                    maxItems: 1000
                    type: array
                    x-kubernetes-list-type: atomic
                  quota:
                    anyOf:
                    - type: integer
                    - type: string
                    description: |-
                      quota limits the total size of current keys and values, from 1Mi to 64Gi.
                      At the quota, the store refuses writes that add bytes. Lowering it deletes
                      nothing. Write a quantity such as 64Mi. A new store gets 256Mi, or less to
                      fit its members.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be from 1Mi to 64Gi
                      rule: quantity(string(self)).compareTo(quantity('1Mi')) >= 0
                        && quantity(string(self)).compareTo(quantity('64Gi')) <= 0
                type: object
              tls:
                default: {}
                description: tls configures encryption and certificates.
                properties:
                  authorityReplacedTime:
                    description: |-
                      authorityReplacedTime replaces a CA created before this time. Members trust
                      the new CA at once, get its certificates after one day, and drop the old CA
                      after two. A future time schedules the replacement. It has no effect on the
                      CA of caSecretName.
                    format: date-time
                    type: string
                  caSecretName:
                    description: |-
                      caSecretName names your own Secret with a CA in tls.crt and tls.key, such as
                      cert-manager writes. The operator signs with it and never changes it, so the
                      CA outlives the cluster. Without this field, the operator creates a CA.
                    maxLength: 253
                    type: string
                  certificatesRenewedTime:
                    description: |-
                      certificatesRenewedTime renews member certificates issued before this time,
                      without a restart. A future time schedules the renewal.
                    format: date-time
                    type: string
                  mode:
                    default: Operator
                    description: |-
                      mode Operator encrypts peer traffic, the operations port and client port
                      8443, with certificates that the operator issues. Disabled
                      encrypts nothing. The mode is immutable.
                    enum:
                    - Operator
                    - Disabled
                    type: string
                    x-kubernetes-validations:
                    - message: 'mode can''t be changed after creation: TLS and plaintext
                        members can''t form a quorum'
                      rule: self == oldSelf
                  serverSecretName:
                    description: |-
                      serverSecretName names your own Secret with a server certificate in tls.crt and
                      tls.key. Port 8443 presents it for the names that it covers. Other names, localhost
                      and the pods' names keep the operator's certificates. Changing this field restarts
                      the pods one by one; renewing the Secret doesn't.
                    maxLength: 253
                    type: string
                type: object
                x-kubernetes-validations:
                - message: caSecretName needs mode Operator
                  rule: '!has(self.caSecretName) || size(self.caSecretName) == 0 ||
                    !has(self.mode) || self.mode != ''Disabled'''
                - message: serverSecretName needs mode Operator
                  rule: '!has(self.serverSecretName) || size(self.serverSecretName)
                    == 0 || !has(self.mode) || self.mode != ''Disabled'''
              update:
                default: {}
                description: update sets the timeouts of a rolling update.
                properties:
                  leaderTransferTimeoutSeconds:
                    default: 10
                    description: |-
                      leaderTransferTimeoutSeconds limits the leadership transfer before the
                      leader's pod is replaced. After it, the operator keeps the pod and tries
                      another voter.
                    format: int32
                    maximum: 600
                    minimum: 1
                    type: integer
                  memberReadyTimeoutSeconds:
                    default: 300
                    description: |-
                      memberReadyTimeoutSeconds is how long a replaced pod may take to rejoin.
                      After it, MembersUpdated reports MemberNotReady and the rolling update keeps
                      waiting.
                    format: int32
                    maximum: 86400
                    minimum: 10
                    type: integer
                type: object
            type: object
            x-kubernetes-validations:
            - message: client.plaintext can't be Disabled together with tls.mode,
                or no client gets in; enable one of them
              rule: '!has(self.client) || !has(self.client.plaintext) || self.client.plaintext
                != ''Disabled'' || !has(self.tls) || !has(self.tls.mode) || self.tls.mode
                != ''Disabled'''
            - fieldPath: .backup.recipients
              message: with encryption, backup needs recipients, or its files would
                expose the data of the encrypted volumes; list a public key from age-keygen
              optionalOldSelf: true
              rule: '!has(self.encryption) || !has(self.backup) || self.backup.?recipients.orValue([]).size()
                > 0 || (oldSelf.?backup.hasValue() && oldSelf.?backup.?recipients.orValue([]).size()
                == 0)'
          status:
            default:
              learners: 0
              observedGeneration: -1
              readyReplicas: 0
              replicas: 0
              voters: 0
            description: |-
              status is the state that the operator last observed. Until its first update,
              observedGeneration is -1, which Flux and Helm read as "in progress".
            properties:
              access:
                description: |-
                  access describes the declared rules. It is absent unless the spec has
                  access.rules or store.namespaces.
                properties:
                  awaitsRules:
                    description: |-
                      awaitsRules is true while the readers and ConfigSets of a new or restored cluster
                      wait for the declared rules.
                    type: boolean
                  firstAppliedTime:
                    description: firstAppliedTime is when the operator had first tried
                      every declared entry.
                    format: date-time
                    type: string
                  managedNamespaces:
                    description: managedNamespaces names the store namespaces whose
                      rules the operator manages.
                    items:
                      type: string
                    maxItems: 8192
                    type: array
                    x-kubernetes-list-type: atomic
                  managesStoreRules:
                    description: managesStoreRules is true while spec.access.rules
                      is set.
                    type: boolean
                  missingSubjects:
                    description: |-
                      missingSubjects names up to 20 groups and tokens that a declared rule needs and the
                      store lacks. An expired token counts as missing.
                    items:
                      type: string
                    maxItems: 20
                    type: array
                    x-kubernetes-list-type: atomic
                  unmanagedNamespaces:
                    description: |-
                      unmanagedNamespaces names up to 20 store namespaces with rules that the spec
                      doesn't declare. A rebuild without a backup loses those rules.
                    items:
                      type: string
                    maxItems: 20
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              backup:
                description: backup describes the last verified backup. It is empty
                  until the first one.
                properties:
                  name:
                    description: name is the backup's path in its location, for spec.bootstrap.restore.name.
                    maxLength: 256
                    type: string
                  revision:
                    description: revision is the store's revision in the backup.
                    format: int64
                    type: integer
                  sizeBytes:
                    description: sizeBytes is the size of the stored file.
                    format: int64
                    type: integer
                  time:
                    description: time is when the backup was taken.
                    format: date-time
                    type: string
                  warning:
                    description: warning is the Job's warning, such as an old backup
                      that it could not delete.
                    maxLength: 1024
                    type: string
                type: object
              clusterID:
                description: |-
                  clusterID identifies the cluster with 32 hexadecimal digits. The copies on
                  the ConfigMap and the volume claims are authoritative.
                maxLength: 32
                type: string
              conditions:
                description: |-
                  conditions report the cluster's health. Ready is the summary, Available means
                  that the cluster has a quorum, and Stalled needs an admin.
                  docs/troubleshooting.md lists the reasons.
                items:
                  description: Condition contains details for one aspect of the current
                    state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              currentVersion:
                description: currentVersion is the oldest version that a member reports.
                maxLength: 128
                type: string
              endpoint:
                description: endpoint is the address for clients inside the Kubernetes
                  cluster.
                maxLength: 256
                type: string
              leader:
                description: leader is the leader's name. It is empty if the operator
                  knows no leader.
                maxLength: 63
                type: string
              learners:
                description: learners is the number of members that receive the log
                  without a vote.
                format: int32
                type: integer
              members:
                description: members is the membership that the leader last reported,
                  sorted by name.
                items:
                  description: MemberStatus describes one member.
                  properties:
                    forked:
                      description: |-
                        forked is true if the member last reported another history than the leader's. The
                        operator doesn't replace it, because its volume holds the only copy of some writes.
                      type: boolean
                    memberID:
                      description: |-
                        memberID identifies the member with 16 hexadecimal digits. A pod that loses
                        its volume gets a new ID.
                      maxLength: 16
                      minLength: 1
                      type: string
                    name:
                      description: name is the name of the member and its pod.
                      maxLength: 63
                      type: string
                    ready:
                      description: ready is true if the member serves clients.
                      type: boolean
                    role:
                      description: role is Voter or Learner.
                      enum:
                      - Voter
                      - Learner
                      type: string
                    staleBeforeUpdate:
                      description: |-
                        staleBeforeUpdate is true if the member is stale or, once a rolling update has replaced its
                        pod, was stale before. The update may continue although such a member is still stale.
                      type: boolean
                    version:
                      description: |-
                        version is the version that the member reports. It is empty if the member
                        doesn't respond.
                      maxLength: 128
                      type: string
                  required:
                  - memberID
                  - name
                  - role
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - memberID
                x-kubernetes-list-type: map
              observedGeneration:
                description: observedGeneration is the generation of the spec that
                  this status describes.
                format: int64
                type: integer
              operation:
                description: |-
                  operation is the membership or leadership change in progress. The operator
                  records each step before taking it, so it can resume after a restart.
                properties:
                  attempts:
                    description: |-
                      attempts counts how often a member that failed to join was recreated with an
                      empty volume. Each attempt doubles the timeout. After three, the operator
                      only waits.
                    format: int32
                    maximum: 3
                    type: integer
                  clusterID:
                    description: |-
                      clusterID is the new ID during a quorum recovery. It takes precedence over
                      the old ID.
                    maxLength: 32
                    type: string
                  fromClusterID:
                    description: fromClusterID is the old ID during a quorum recovery.
                    maxLength: 32
                    type: string
                  podUID:
                    description: |-
                      podUID identifies the target's pod, if it had one. The step ignores a later
                      pod with the same name.
                    maxLength: 128
                    type: string
                  pvcUID:
                    description: |-
                      pvcUID identifies the target's volume claim, if it had one. The step ignores
                      a later claim with the same name.
                    maxLength: 128
                    type: string
                  startedTime:
                    description: startedTime is when the operation began.
                    format: date-time
                    type: string
                  step:
                    description: step is the current step.
                    enum:
                    - AddPod
                    - AddLearner
                    - Promote
                    - TransferLeadership
                    - LeaveService
                    - RemoveMember
                    - RemovePod
                    - DeleteClaim
                    - DeletePod
                    - RecoverSurvivor
                    - DeleteOthers
                    type: string
                  target:
                    description: target names the member and pod that the operation
                      changes.
                    maxLength: 63
                    type: string
                  targetMemberID:
                    description: targetMemberID is the member ID that the step applies
                      to, if known.
                    maxLength: 16
                    type: string
                  type:
                    description: type is the kind of operation.
                    enum:
                    - ScaleOut
                    - ScaleIn
                    - Replace
                    - RecoverQuorum
                    - RollOut
                    type: string
                required:
                - step
                - target
                - type
                type: object
              readyReplicas:
                description: readyReplicas is the number of pods that are ready.
                format: int32
                type: integer
              recovery:
                description: recovery describes the last quorum recovery.
                properties:
                  completedTime:
                    description: completedTime is when the operator finished deleting
                      the other old members.
                    format: date-time
                    type: string
                  fromClusterID:
                    description: fromClusterID is the cluster ID before the recovery.
                    maxLength: 32
                    type: string
                  survivor:
                    description: survivor is the member that the cluster was recovered
                      from.
                    maxLength: 63
                    type: string
                required:
                - fromClusterID
                - survivor
                type: object
              replicas:
                description: replicas is the number of pods that the StatefulSet runs.
                format: int32
                type: integer
              restore:
                description: |-
                  restore describes the backup that the cluster was created from. It is empty
                  until the restore Job reports it.
                properties:
                  name:
                    description: name is the backup's path in its location, for spec.bootstrap.restore.name.
                    maxLength: 256
                    type: string
                  revision:
                    description: revision is the store's revision in the backup.
                    format: int64
                    type: integer
                  sizeBytes:
                    description: sizeBytes is the size of the stored file.
                    format: int64
                    type: integer
                  time:
                    description: time is when the backup was taken.
                    format: date-time
                    type: string
                  warning:
                    description: warning is the Job's warning, such as an old backup
                      that it could not delete.
                    maxLength: 1024
                    type: string
                type: object
              selector:
                description: selector matches the members' pods.
                maxLength: 256
                type: string
              singlePointOfFailure:
                description: |-
                  singlePointOfFailure names a node or zone that holds so many voters that its
                  loss stops writes, such as "node worker-1". QuorumAtRisk gives the remedy.
                maxLength: 260
                type: string
              store:
                description: store holds the store's settings as last reported.
                properties:
                  featureLevel:
                    description: featureLevel is the store's feature level.
                    format: int64
                    type: integer
                  history:
                    description: history limits past revisions.
                    properties:
                      ageSeconds:
                        description: ageSeconds is how long the store keeps a revision,
                          rounded up.
                        format: int64
                        type: integer
                      revisions:
                        description: revisions is how many revisions the store keeps
                          regardless of age.
                        format: int64
                        type: integer
                      size:
                        anyOf:
                        - type: integer
                        - type: string
                        description: size limits history. It is rounded up to whole
                          KiB.
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                        x-kubernetes-int-or-string: true
                      versions:
                        description: versions is how many of each key's last writes
                          outlive pruning. It is absent if none do.
                        format: int64
                        type: integer
                    type: object
                  quota:
                    anyOf:
                    - type: integer
                    - type: string
                    description: quota limits current keys and values. It is rounded
                      up to whole KiB.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                    x-kubernetes-int-or-string: true
                type: object
              targetVersion:
                description: |-
                  targetVersion is the version that updated pods run. It is empty until the
                  first one responds.
                maxLength: 128
                type: string
              voters:
                description: voters is the number of voting members, according to
                  the leader.
                format: int32
                type: integer
            type: object
        type: object
        x-kubernetes-validations:
        - message: 'the name must have at most 45 characters: pods, Services and labels
            are named after it'
          rule: self.metadata.name.size() <= 45
        - message: 'the name must be a DNS-1035 label: lower case letters, digits
            and ''-'', starting with a letter and not ending in ''-'''
          rule: self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
        - fieldPath: .spec.storage.storageClassName
          message: storageClassName can't be changed, set or removed once the cluster
            has members
          rule: '!has(oldSelf.status) || !has(oldSelf.status.members) || oldSelf.status.members.size()
            == 0 || has(oldSelf.status.conditions) && oldSelf.status.conditions.exists(c,
            c.type == ''VolumesReady'' && c.reason == ''StorageClassUnchangeable'')
            || !has(self.spec) || !has(oldSelf.spec) || !has(self.spec.storage) ||
            !has(oldSelf.spec.storage) || has(self.spec.storage.storageClassName)
            == has(oldSelf.spec.storage.storageClassName) && (!has(self.spec.storage.storageClassName)
            || self.spec.storage.storageClassName == oldSelf.spec.storage.storageClassName)'
        - fieldPath: .spec.storage.size
          message: size can't shrink once the cluster has members; for smaller volumes,
            move the data to a new RaftCluster
          rule: '!has(self.spec) || !has(oldSelf.spec) || !has(self.spec.storage)
            || !has(oldSelf.spec.storage) || !has(self.spec.storage.size) || !has(oldSelf.spec.storage.size)
            || quantity(string(self.spec.storage.size)).compareTo(quantity(string(oldSelf.spec.storage.size)))
            >= 0 || !has(oldSelf.status) || !has(oldSelf.status.members) || oldSelf.status.members.size()
            == 0 || has(oldSelf.status.conditions) && oldSelf.status.conditions.exists(c,
            c.type == ''VolumesReady'' && c.reason in [''VolumeExpansionRefused'',
            ''VolumeExpanding''])'
        - fieldPath: .spec.encryption
          message: 'encryption can''t be removed once it has started: the members
            need a key to read their volumes'
          rule: '!has(oldSelf.spec) || !has(oldSelf.spec.encryption) || has(self.spec)
            && has(self.spec.encryption) || !has(oldSelf.status) || !has(oldSelf.status.members)
            || oldSelf.status.members.size() == 0 || has(oldSelf.status.conditions)
            && oldSelf.status.conditions.exists(c, c.type == ''EncryptionCurrent''
            && c.reason == ''EncryptionNotStarted'')'
    served: true
    storage: true
    subresources:
      scale:
        labelSelectorPath: .status.selector
        specReplicasPath: .spec.replicas
        statusReplicasPath: .status.replicas
      status: {}
