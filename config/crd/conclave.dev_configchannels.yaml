---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: configchannels.conclave.dev
spec:
  group: conclave.dev
  names:
    categories:
    - conclave
    kind: ConfigChannel
    listKind: ConfigChannelList
    plural: configchannels
    singular: configchannel
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.cluster.name
      name: Cluster
      type: string
    - jsonPath: .spec.prefix
      name: Prefix
      type: string
    - jsonPath: .status.revision
      name: Revision
      type: integer
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Status
      type: string
    - jsonPath: .status.step
      name: Step
      type: string
    - jsonPath: .status.stable
      name: Stable
      type: string
    - jsonPath: .status.readers
      name: Readers
      type: integer
    - jsonPath: .metadata.generation
      name: Generation
      type: integer
    - jsonPath: .status.observedGeneration
      name: Observed
      type: integer
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    name: v1
    schema:
      openAPIV3Schema:
        description: |-
          ConfigChannel rolls out every change under a prefix in steps, through the store's
          channel of the same name.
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
            description: spec is the desired state.
            properties:
              after:
                description: |-
                  after names a channel of the same store namespace, such as staging. A change of the layers that both
                  channels share starts no rollout here until that channel's stable release has it.
                maxLength: 63
                pattern: ^[a-zA-Z0-9][-._a-zA-Z0-9]*$
                type: string
              bake:
                default: 5m
                description: bake is how long a step lasts after its readers have
                  accepted, up to 168h.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - message: must be from 0s to 168h, such as 5m
                  rule: duration(self) >= duration('0s') && duration(self) <= duration('168h')
              checks:
                description: checks must pass in every step. They need the chart value
                  prometheus.url.
                items:
                  description: ChannelCheck is a Prometheus query that checks the
                    health of the readers that run a candidate.
                  properties:
                    name:
                      description: name identifies the check in messages.
                      maxLength: 63
                      pattern: ^[a-zA-Z0-9][-._a-zA-Z0-9]*$
                      type: string
                    query:
                      description: |-
                        query passes if it returns samples and all are 1. If they name readers, each reader needs
                        one. $readers becomes a regular expression for the names of up to 100 readers that run the
                        candidate. A range must span three scrapes, such as [3m].
                      maxLength: 2048
                      minLength: 1
                      type: string
                  required:
                  - name
                  - query
                  type: object
                maxItems: 8
                nullable: true
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              cluster:
                description: cluster is the RaftCluster that has the keys. It is immutable
                  once the ConfigChannel owns its channel.
                properties:
                  name:
                    description: name is the RaftCluster's name.
                    maxLength: 45
                    pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  namespace:
                    description: |-
                      namespace defaults to this resource's. A RaftCluster elsewhere must list this
                      resource's namespace in spec.configFrom.
                    maxLength: 63
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                required:
                - name
                type: object
              layers:
                description: |-
                  layers are the only folders that the channel rolls out, such as base/ and prod/. They are full
                  prefixes within prefix, and don't overlap. Name the environment's own last. A change of the
                  layers reaches the readers by a rollout, and must keep one of the earlier layers.
                items:
                  maxLength: 511
                  type: string
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: each must end in /, such as prod/
                  rule: self.all(layer, layer.endsWith('/'))
                - message: must not overlap or repeat
                  rule: self.all(a, self.exists_one(b, a.startsWith(b)))
              namespace:
                description: |-
                  namespace is the store namespace. The default is the name of the
                  ConfigChannel's Kubernetes namespace, which needs no access rule.
                maxLength: 63
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                type: string
              prefix:
                description: |-
                  prefix contains all layers that the readers use. It ends in "/", or is empty
                  for the whole namespace.
                maxLength: 511
                type: string
                x-kubernetes-validations:
                - message: must end in /, such as app/, or be empty
                  rule: size(self) == 0 || self.endsWith('/')
              reconcilePolicy:
                default: Managed
                description: |-
                  reconcilePolicy Paused starts no rollout and leaves the policy alone. A running
                  rollout continues, with its checks. A restore can still hold the channel.
                enum:
                - Managed
                - Paused
                type: string
              reporters:
                description: |-
                  reporters are the subjects whose reports count, such as
                  serviceaccount:pay/checkout. By default, all reports do.
                items:
                  maxLength: 340
                  type: string
                maxItems: 8
                nullable: true
                type: array
                x-kubernetes-list-type: set
              retention:
                description: |-
                  retention says whether the store's channel outlives the ConfigChannel. By default, it does only while
                  it is in use.
                nullable: true
                properties:
                  whenDeleted:
                    default: Delete
                    description: |-
                      whenDeleted Delete deletes the channel, and its generated releases that no other channel or export
                      names. The deletion waits up to silence for readers and exports to leave, and for the store to answer.
                      After that the channel stays, as it does if it has approvers or the ConfigChannel is paused.
                    enum:
                    - Retain
                    - Delete
                    type: string
                type: object
              retries:
                default: 3
                description: |-
                  retries is how often a withdrawn change is tried again if its trial pod never worked, or
                  if the evidence was inconclusive: after 1 minute, 3 minutes, and then every 9. It doesn't limit
                  the one retry when readers begin to fail on the stable release.
                format: int32
                maximum: 100
                minimum: 0
                type: integer
              silence:
                default: 75s
                description: |-
                  silence is how long a reader may send nothing before it has failed, from 10s to 5m.
                  A silent export or check only delays the rollout. Checks run five times as often.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - message: must be from 10s to 5m, such as 75s
                  rule: duration(self) >= duration('10s') && duration(self) <= duration('5m')
              steps:
                default:
                - "1"
                - 10%
                - 50%
                - 100%
                description: 'steps lists how many readers get a change in each step:
                  "1" for one reader, or a growing percentage.'
                items:
                  maxLength: 4
                  pattern: ^(1|([1-9][0-9]?|100)%)$
                  type: string
                maxItems: 8
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              timeout:
                default: 5m
                description: timeout is how long a step waits for its readers to accept,
                  from 1s to 168h.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - message: must be from 1s to 168h, such as 5m
                  rule: duration(self) >= duration('1s') && duration(self) <= duration('168h')
              tolerancePercent:
                default: 1
                description: tolerancePercent is the share of a step's readers that
                  may fail, rounded down.
                format: int32
                maximum: 50
                minimum: 0
                type: integer
              whileRunning:
                default: Replace
                description: |-
                  whileRunning says what happens when the keys change during a rollout. Replace starts
                  again with the new keys. Wait lets the rollout end, and then takes the newest keys.
                  Keys that equal the stable release never wait. Once an export has given the candidate to
                  its workloads, Replace waits too.
                enum:
                - Replace
                - Wait
                type: string
            required:
            - cluster
            - prefix
            type: object
            x-kubernetes-validations:
            - message: namespace and prefix are immutable; create another ConfigChannel
              rule: self.prefix == oldSelf.prefix && has(self.__namespace__) == has(oldSelf.__namespace__)
                && (!has(self.__namespace__) || self.__namespace__ == oldSelf.__namespace__)
            - message: each layer must start with prefix
              rule: '!has(self.layers) || self.layers.all(layer, layer.startsWith(self.prefix))'
          status:
            default:
              observedGeneration: -1
            description: status is the state that the operator last observed.
            properties:
              awaited:
                description: |-
                  awaited is set if a ConfigSet of this Kubernetes namespace writes keys of this channel.
                  Argo CD's health script then leaves it to the ConfigSet to report a change's outcome.
                type: boolean
              caughtUpClusterID:
                description: |-
                  caughtUpClusterID is the last cluster in which the channel was up to date. A restored cluster's readers
                  wait for it.
                maxLength: 32
                type: string
              clusterID:
                description: clusterID is the cluster in which the ConfigChannel owns
                  its channel, if any.
                maxLength: 32
                type: string
              conditions:
                description: conditions holds Ready. docs/troubleshooting.md lists
                  the reasons.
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
                maxItems: 8
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              digest:
                description: digest is a hash of the keys at revision, which Ready
                  describes. It covers no sensitive value.
                maxLength: 64
                type: string
              observedGeneration:
                description: observedGeneration is the generation that the conditions
                  describe.
                format: int64
                type: integer
              outageRetries:
                description: outageRetries counts the retries that those outages have
                  caused.
                format: int32
                type: integer
              outages:
                description: |-
                  outages names the groups of readers (documents) that have been failing on the stable release since before
                  the last rollout.
                items:
                  type: string
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              overriddenFields:
                description: |-
                  overriddenFields names up to 20 fields of the latest change that the channel of spec.after overrides in its
                  own layers, and so never runs. A sensitive key, or one without fields, is named as a whole.
                items:
                  type: string
                maxItems: 20
                type: array
                x-kubernetes-list-type: atomic
              readers:
                description: readers is the number of readers that report. It is absent
                  while the leader doesn't know it.
                format: int32
                type: integer
              revision:
                description: revision is the store's revision at the last change that
                  the operator synced.
                format: int64
                type: integer
              rollout:
                description: rollout is the running or last rollout. It outlives a
                  restore of an earlier backup.
                properties:
                  cause:
                    description: |-
                      cause classifies a withdrawal: never-worked, inconclusive, evidence or person. A withdrawal without a
                      cause is not retried.
                    type: string
                  digest:
                    description: digest is a hash of the keys for which the operator
                      starts no further rollout, except retries.
                    maxLength: 64
                    type: string
                  earlierReason:
                    description: earlierReason says why the previous attempt was withdrawn.
                    type: string
                  endedBy:
                    description: endedBy is who withdrew, promoted or undid the rollout.
                      It is empty for the leader.
                    type: string
                  guarded:
                    description: guarded is set if the channel has approvers. After
                      a restore that loses them, no rollout starts.
                    type: boolean
                  id:
                    description: id is the revision that started the rollout.
                    format: int64
                    type: integer
                  nextRetryTime:
                    description: nextRetryTime is the earliest time of the next retry,
                      if one is scheduled.
                    format: date-time
                    type: string
                  overrides:
                    description: overrides is set if a user chose a release that differs
                      from the keys of digest.
                    type: boolean
                  reason:
                    description: reason says why the rollout ended.
                    type: string
                  release:
                    description: release is the candidate.
                    type: string
                  replaced:
                    description: replaced counts the rollouts in a row that were replaced
                      before this one.
                    format: int32
                    type: integer
                  retry:
                    description: retry is the rollout's number among the retries of
                      its release, or 0 for the first try.
                    format: int32
                    type: integer
                  scheduledRetries:
                    description: scheduledRetries counts the release's retries that
                      spec.retries limits.
                    format: int32
                    type: integer
                  skippedImporter:
                    description: skippedImporter names one importer without whose
                      verdict the rollout has completed.
                    type: string
                  stable:
                    description: stable is the release of all readers that don't get
                      the candidate.
                    type: string
                  startedTime:
                    description: startedTime is the rollout's start, by the store's
                      clock.
                    format: date-time
                    type: string
                  state:
                    description: state is running, completed, withdrawn or undone.
                    type: string
                  withdrawnTime:
                    description: withdrawnTime is the time of the withdrawal, by the
                      store's clock.
                    format: date-time
                    type: string
                required:
                - id
                - release
                - startedTime
                - state
                type: object
              stable:
                description: |-
                  stable is the release that the channel serves outside a rollout. It is empty while the channel is held,
                  and so serves nothing.
                type: string
              stableDigests:
                description: |-
                  stableDigests has the digests of up to five stable releases, oldest first. It omits those that were
                  undone, reverted or withdrawn since. A return to one of them gets a short trial.
                items:
                  maxLength: 64
                  type: string
                maxItems: 5
                type: array
                x-kubernetes-list-type: atomic
              step:
                description: step is the progress of a running rollout, such as 2/4.
                type: string
              untriedBy:
                description: untriedBy names the channel of spec.after if it passed
                  the latest change while its workloads had no replicas.
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'the name must have at most 63 characters: it is the channel''s
            name'
          rule: self.metadata.name.size() <= 63
        - message: spec.cluster is immutable once the ConfigChannel owns its channel;
            create another ConfigChannel
          rule: self.spec.cluster == oldSelf.spec.cluster || !has(oldSelf.status)
            || !has(oldSelf.status.clusterID)
    served: true
    storage: true
    subresources:
      status: {}
