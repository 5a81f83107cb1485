---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: configexports.conclave.dev
spec:
  group: conclave.dev
  names:
    categories:
    - conclave
    kind: ConfigExport
    listKind: ConfigExportList
    plural: configexports
    singular: configexport
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.cluster.name
      name: Cluster
      type: string
    - jsonPath: .spec.source.prefix
      name: Prefix
      type: string
    - jsonPath: .status.revision
      name: Revision
      type: integer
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
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    name: v1
    schema:
      openAPIV3Schema:
        description: ConfigExport copies a prefix to a ConfigMap or Secret of the
          same name. By default, that copy outlives it.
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
              cluster:
                description: cluster is the RaftCluster to read from.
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
              copyOf:
                description: |-
                  copyOf names the original: the ConfigMap that a ConfigSet writes to source.prefix. The keys are
                  then optional. A new copy is created from the original, without a rollout. If the original is
                  emptied, a rollout empties the copy. If the original is deleted, the copy keeps its content.
                maxLength: 253
                pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                type: string
              fallback:
                description: |-
                  fallback writes only the file "fallback", for conclave agent --fallback. The
                  source, format and names must equal the agent's. With source.keys, format Files
                  matches an agent without --format.
                type: boolean
              fileName:
                description: |-
                  fileName names the one file. The default is config.json, config.yaml,
                  config.toml, config.properties or config.env.
                maxLength: 253
                pattern: ^\.?[-_a-zA-Z0-9][-._a-zA-Z0-9]*$
                type: string
              format:
                default: Files
                description: |-
                  format Files makes one file per key, and Env one variable per key, for envFrom. Tree is like Files, but
                  merges each file across the layers field by field. The others make one file, as conclave render does.
                  With source.keys, Files is the same as Tree, and the others merge all the files.
                enum:
                - Files
                - Tree
                - Env
                - JSON
                - YAML
                - Properties
                - Dotenv
                - EnvFile
                - TOML
                type: string
              names:
                description: names is the letter case of variable names. The default
                  is Upper.
                enum:
                - Upper
                - Keep
                type: string
              reconcilePolicy:
                default: Managed
                description: reconcilePolicy Paused stops all changes to the copy
                  and all restarts, and ends a trial.
                enum:
                - Managed
                - Paused
                type: string
              restart:
                description: |-
                  restart lists workloads of this namespace to restart when the content
                  changes, at most once in 10 s. It needs the chart value rbac.restartWorkloads.
                items:
                  description: Workload names an object with a pod template.
                  properties:
                    kind:
                      description: kind is the workload's kind in apps/v1, or Argo's
                        Rollout, which is only restarted.
                      enum:
                      - Deployment
                      - StatefulSet
                      - DaemonSet
                      - Rollout
                      type: string
                    name:
                      description: name is the workload's name.
                      maxLength: 253
                      pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                      type: string
                  required:
                  - kind
                  - name
                  type: object
                maxItems: 16
                nullable: true
                type: array
                x-kubernetes-list-map-keys:
                - kind
                - name
                x-kubernetes-list-type: map
              retention:
                description: retention controls whether the copy outlives the ConfigExport.
                nullable: true
                properties:
                  ownedByWorkloads:
                    description: |-
                      ownedByWorkloads makes the workloads in spec.restart the copy's owners. The copy then outlives the
                      ConfigExport, and Kubernetes deletes it once the ConfigExport and all of those workloads are gone.
                      Until a workload exists, the copy is deleted with the ConfigExport, unless whenDeleted is Retain.
                    type: boolean
                  whenDeleted:
                    description: |-
                      whenDeleted Retain, the default, gives the copy the label conclave.dev/adopt in place of an owner reference.
                      Delete deletes the copy with the ConfigExport, unless it was once retained or adopted.
                    enum:
                    - Retain
                    - Delete
                    type: string
                type: object
              rollout:
                description: |-
                  rollout tries each change on extra pods, watches the workloads' update, and returns
                  to the stable content if either fails. It needs source.channel and restart.
                properties:
                  requireTrial:
                    description: |-
                      requireTrial keeps a change waiting while its trial finds no node, quota or volume. Otherwise
                      the update begins after the channel's timeout, if the strategy lets a pod be unavailable.
                    type: boolean
                  trialPods:
                    default: 1
                    description: |-
                      trialPods is the number of extra (canary) pods of each Deployment that try a change first.
                      With 0, the operator only watches the update.
                    format: int32
                    maximum: 10
                    minimum: 0
                    type: integer
                type: object
              source:
                description: source selects the keys.
                properties:
                  channel:
                    description: |-
                      channel names a channel whose stable release to read instead of the current keys.
                      Without rollout, the export gets a change within 10 s after its rollout's last step.
                    maxLength: 63
                    pattern: ^[a-zA-Z0-9][-._a-zA-Z0-9]*$
                    type: string
                  keys:
                    description: |-
                      keys are files, relative to each layer, whose content is exported. Later ones
                      win. Each must exist in some layer, unless it is optional.
                    items:
                      maxLength: 512
                      minLength: 1
                      type: string
                    maxItems: 8
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  namespace:
                    description: |-
                      namespace is the store namespace. The default is the name of the
                      ConfigExport's Kubernetes namespace, which needs no access rule.
                    maxLength: 63
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  optional:
                    description: optional lists the overlays and keys that may be
                      absent, spelled as in those fields.
                    items:
                      maxLength: 512
                      minLength: 1
                      type: string
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                  overlays:
                    description: |-
                      overlays are prefixes to merge over prefix. Later ones win. Each must have a key,
                      unless it is optional.
                    items:
                      maxLength: 511
                      type: string
                    maxItems: 8
                    type: array
                    x-kubernetes-list-type: atomic
                    x-kubernetes-validations:
                    - message: each overlay must end in /, such as prod/
                      rule: self.all(p, p.endsWith('/'))
                  prefix:
                    description: |-
                      prefix ends in "/", or is empty for the whole namespace. Omit it and overlays
                      to merge the layers of channel.
                    maxLength: 511
                    type: string
                    x-kubernetes-validations:
                    - message: must end in /, such as db/, or be empty
                      rule: size(self) == 0 || self.endsWith('/')
                  profile:
                    description: profile selects the documents of a file as Spring
                      does, such as "prod,eu".
                    maxLength: 256
                    type: string
                  release:
                    description: release names a release to read instead of the current
                      keys.
                    maxLength: 253
                    type: string
                  separator:
                    description: separator joins the levels of a variable's name.
                      The default is "_".
                    pattern: ^[A-Za-z0-9_]{1,8}$
                    type: string
                type: object
                x-kubernetes-validations:
                - message: a channel chooses the release; set only one of release
                    and channel
                  rule: '!has(self.release) || !has(self.channel)'
                - message: set prefix, or only channel to merge that channel's layers
                  rule: has(self.prefix) || (has(self.channel) && !has(self.overlays))
              target:
                description: |-
                  target is the kind of the copy. The default is ConfigMap. Sensitive keys need Secret.
                  After a change, delete the copy of the other kind.
                enum:
                - ConfigMap
                - Secret
                type: string
              templateHash:
                description: |-
                  templateHash gives each pod template its own copy, named NAME-HASH. When the hash changes, that copy gets
                  the original's content at once, without a trial. Earlier copies keep their content, and are deleted with
                  the workload's revisions. conclave protect --post-render sets it.
                pattern: ^[0-9a-f]{10}$
                type: string
            required:
            - cluster
            - source
            type: object
            x-kubernetes-validations:
            - message: fallback needs the agent's format or keys; set format, such
                as JSON or Env, or source.keys
              rule: '!has(self.fallback) || !self.fallback || !(self.format in [''Files'',
                ''Tree'']) || has(self.source.keys)'
            - message: format TOML needs source.keys; name the files to merge
              rule: self.format != 'TOML' || has(self.source.keys)
            - message: fileName has no effect with Files, Tree, Env or fallback; remove
                it
              rule: '!has(self.fileName) || !(self.format in [''Files'', ''Tree'',
                ''Env'']) && !(has(self.fallback) && self.fallback)'
            - message: names applies only to Env, Dotenv and EnvFile; remove it
              rule: '!has(self.names) || self.format in [''Env'', ''Dotenv'', ''EnvFile'']'
            - message: profile and separator apply only to files; name them in keys,
                or set format Tree
              rule: has(self.source.keys) || self.format == 'Tree' || !has(self.source.profile)
                && !has(self.source.separator)
            - message: rollout needs a channel; create a ConfigChannel, and name it
                in source.channel
              rule: '!has(self.rollout) || has(self.source.channel)'
            - message: rollout needs pods to judge a change; name a Deployment, StatefulSet
                or DaemonSet in restart
              rule: '!has(self.rollout) || has(self.restart) && self.restart.exists(w,
                w.kind != ''Rollout'')'
            - message: a fallback holds only the stable release; remove rollout, and
                give the agent --channel
              rule: '!has(self.rollout) || !has(self.fallback) || !self.fallback'
            - message: copyOf needs the keys unchanged, from a channel; set source.channel
                and source.prefix, and remove format, source.keys and source.overlays
              rule: '!has(self.copyOf) || has(self.source.channel) && has(self.source.prefix)
                && self.format == ''Files'' && !has(self.source.keys) && !has(self.source.overlays)'
            - message: retention.ownedByWorkloads needs a workload; name one in restart
              rule: '!has(self.retention) || !has(self.retention.ownedByWorkloads)
                || !self.retention.ownedByWorkloads || has(self.restart) && size(self.restart)
                > 0'
            - message: templateHash is for one workload's copy of a ConfigMap; set
                copyOf and rollout, name one workload in restart, and remove target
              rule: '!has(self.templateHash) || has(self.copyOf) && has(self.rollout)
                && has(self.restart) && size(self.restart) == 1 && (!has(self.target)
                || self.target == ''ConfigMap'')'
          status:
            default:
              observedGeneration: -1
            description: status is the state that the operator last observed.
            properties:
              adoptsCopy:
                description: adoptsCopy is set if a new export keeps the copy that
                  it found, as after a restore, until digest is set.
                type: boolean
              advice:
                description: advice has the sentences that a ConfigSet's verdict quotes.
                properties:
                  manualUpdate:
                    description: manualUpdate names the first workload that tests
                      no change, because Kubernetes doesn't replace its pods.
                    type: string
                  rejection:
                    description: rejection says why the export rejected status.rollout.release,
                      and how to see the failed pod's log.
                    type: string
                  stuckPod:
                    description: stuckPod names the first old pod that blocks the
                      update of a StatefulSet.
                    type: string
                type: object
              awaitsRelease:
                description: |-
                  awaitsRelease is set while the channel's stable release lacks the keys of spec.copyOf, or is
                  older than the copy. The copy's own content then counts as stable. With skippedTrial, it stays set until
                  the new pods run.
                type: boolean
              changes:
                description: changes counts the changes of digest.
                format: int64
                type: integer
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
              delivery:
                description: delivery says whether the pods run the stable release.
                  It is set for an export of a channel.
                properties:
                  awaited:
                    description: awaited lists the workloads whose pods haven't been
                      seen running digest.
                    items:
                      description: Workload names an object with a pod template.
                      properties:
                        kind:
                          description: kind is the workload's kind in apps/v1, or
                            Argo's Rollout, which is only restarted.
                          enum:
                          - Deployment
                          - StatefulSet
                          - DaemonSet
                          - Rollout
                          type: string
                        name:
                          description: name is the workload's name.
                          maxLength: 253
                          pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                          type: string
                      required:
                      - kind
                      - name
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  bake:
                    description: bake is set while the operator watches content that
                      came with a pod template.
                    properties:
                      digest:
                        description: digest is a hash of that content, like status.digest.
                        type: string
                      failure:
                        description: |-
                          failure says why the bake fails, and stalls the ConfigSet. It is set only if Kubernetes has given up the
                          update, the content was withdrawn before, or the workload has left the copy.
                        type: string
                      failures:
                        description: failures is a count of failures that a stored
                          status may still hold. The operator no longer writes it.
                        format: int32
                        type: integer
                      pods:
                        description: pods records when each new pod last lost its
                          readiness, because an exit by design erases that from its
                          status.
                        items:
                          description: ExportPod is the history of a pod that runs
                            a candidate.
                          properties:
                            blocked:
                              description: blocked is set while Kubernetes can't run
                                the pod.
                              type: boolean
                            countedTime:
                              description: countedTime is when the last failure was
                                counted. It is set while the pod keeps failing.
                              format: date-time
                              type: string
                            exits:
                              additionalProperties:
                                format: int32
                                type: integer
                              description: exits counts the exits of each container,
                                including baseline exits (habits).
                              type: object
                            failure:
                              description: failure describes the last failure.
                              type: string
                            failures:
                              description: failures counts each exit that matches
                                no entry of habits, and each 30 s for which the pod
                                kept failing.
                              format: int32
                              type: integer
                            lapses:
                              description: |-
                                lapses counts how often the pod has turned unready. It resets once the pod stays healthy for the bake
                                time.
                              format: int32
                              type: integer
                            name:
                              description: name is the pod's name.
                              type: string
                            owner:
                              description: owner is the name of its trial, or the
                                kind and name of its workload.
                              type: string
                            reason:
                              description: 'reason is the kind of the last failure:
                                crash or probe.'
                              type: string
                            startTime:
                              description: startTime is when the pod's timeout began.
                                It is cleared once the pod stays healthy for the bake
                                time.
                              format: date-time
                              type: string
                            uid:
                              description: uid distinguishes pods of the same name.
                              type: string
                            worked:
                              description: worked is set once the pod has been ready
                                for 10 s.
                              type: boolean
                            workingTime:
                              description: workingTime is when the pod's current healthy
                                period began.
                              format: date-time
                              type: string
                          required:
                          - name
                          - owner
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      startTime:
                        description: startTime is when all new pods were first ready
                          together. A crash loop before that time is over.
                        format: date-time
                        type: string
                      untilReady:
                        description: untilReady ends the bake as soon as the pods
                          run. It is set for proven content, and for an export's first.
                        type: boolean
                    required:
                    - digest
                    type: object
                  digest:
                    description: digest is the status.digest that this record describes.
                    type: string
                  edits:
                    description: edits lists the last five intervals in which the
                      copy had a manual edit, as FROM/TO. TO is empty until the repair.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  message:
                    description: message says which evidence is missing. In the state
                      Complete, it names the workloads that were left behind.
                    type: string
                  proven:
                    description: proven lists the last five digests that a copy has
                      delivered. With a new pod template, they need no bake.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  release:
                    description: release names the stable release that the export
                      last read.
                    type: string
                  releaseDigest:
                    description: releaseDigest is a hash of the export's content in
                      that release, like status.digest.
                    type: string
                  state:
                    description: state is Pending, Updating, Baking, Complete, Failed
                      or Unused.
                    type: string
                  templateHash:
                    description: templateHash is the status.templateHash that this
                      record describes.
                    type: string
                  unproven:
                    description: |-
                      unproven lists a copy's last five digests that were withdrawn, or didn't finish their bake. A return to
                      one of them gets a full trial.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  withdrawn:
                    description: withdrawn lists the digests in unproven that were
                      withdrawn.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                required:
                - state
                type: object
              digest:
                description: digest is a hash of the content. For a Secret the hash
                  is keyed, so it can't be used to guess values.
                maxLength: 64
                type: string
              filledOverlays:
                description: filledOverlays is no longer set.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              observedGeneration:
                description: observedGeneration is the generation that the conditions
                  describe.
                format: int64
                type: integer
              pairedPodSpecs:
                description: |-
                  pairedPodSpecs is a hash of the workloads' pod specs when the original last equaled the stable content.
                  It is set with spec.copyOf, unless each template has its own copy.
                type: string
              pendingRestarts:
                description: pendingRestarts lists the workloads that still need a
                  restart for digest.
                items:
                  description: Workload names an object with a pod template.
                  properties:
                    kind:
                      description: kind is the workload's kind in apps/v1, or Argo's
                        Rollout, which is only restarted.
                      enum:
                      - Deployment
                      - StatefulSet
                      - DaemonSet
                      - Rollout
                      type: string
                    name:
                      description: name is the workload's name.
                      maxLength: 253
                      pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                      type: string
                  required:
                  - kind
                  - name
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              previousDigest:
                description: |-
                  previousDigest is the digest before the last change, for an export of a channel.
                  The export may return to that content even if it lacks a file or an overlay.
                maxLength: 64
                type: string
              restartedTime:
                description: restartedTime is when the operator last restarted a workload.
                format: date-time
                type: string
              revision:
                description: revision is the store's revision at the last change that
                  the operator synced.
                format: int64
                type: integer
              rollout:
                description: rollout describes the running or last candidate. It is
                  set while spec.rollout is in effect.
                properties:
                  cause:
                    description: |-
                      cause classifies the failure, such as never-worked or inconclusive. It decides whether the change is
                      retried.
                    type: string
                  digest:
                    description: digest is a hash of the candidate's content, like
                      status.digest.
                    type: string
                  excused:
                    description: |-
                      excused lists failed trials that don't count, because no pod of their template worked on the stable
                      content either.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  failedContainer:
                    description: failedContainer names the container of failedPod
                      that exited, if any.
                    type: string
                  failedInTrial:
                    description: failedInTrial is set if the failure occurred in a
                      trial (canary) pod.
                    type: boolean
                  failedPod:
                    description: failedPod names the last trial pod that failed. The
                      operator keeps it, stopped, for its log.
                    type: string
                  failingTime:
                    description: failingTime is when a workload began to fail on the
                      stable content.
                    format: date-time
                    type: string
                  failsOnStable:
                    description: failsOnStable is set from 10 s after failingTime
                      until the workloads are healthy again.
                    type: boolean
                  failure:
                    description: |-
                      failure says why the export rejected the candidate. It stays until the next rollout, or until the stable
                      content changes.
                    type: string
                  failureTime:
                    description: failureTime is when failures last increased.
                    format: date-time
                    type: string
                  failures:
                    description: failures counts the update's failures beyond the
                      tolerance. The second rejects the candidate.
                    format: int32
                    type: integer
                  habits:
                    description: |-
                      habits lists up to 32 baseline exits: container exits that also occur on the stable content, and from
                      which pods recover. They don't count as failures.
                    items:
                      description: 'ExportHabit is a baseline exit: a container exited
                        on the stable content, and its pod recovered.'
                      properties:
                        container:
                          description: container is the container's name.
                          type: string
                        exitCode:
                          description: exitCode is the container's exit code, or -1
                            if the kubelet no longer reports it.
                          format: int32
                          type: integer
                        exits:
                          description: exits counts the container's exits. As many
                            are tolerated in another pod, up to three.
                          format: int32
                          type: integer
                        recurs:
                          description: |-
                            recurs is set if the container regularly exits after runSeconds. Any number of such exits is then
                            tolerated.
                          type: boolean
                        runSeconds:
                          description: runSeconds is how long the container ran before
                            it exited.
                          format: int64
                          type: integer
                        workload:
                          description: workload is the kind and name of the pod's
                            workload.
                          type: string
                      required:
                      - container
                      - exitCode
                      - exits
                      - runSeconds
                      - workload
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  id:
                    description: id is the revision that started the rollout, or ownTrial.id.
                    format: int64
                    type: integer
                  missingKey:
                    description: |-
                      missingKey names a key that a pod template requires or mounts with subPath, and that only the candidate has.
                      The workload then gets the candidate early, as if it failed on the stable content.
                    maxLength: 253
                    type: string
                  noTrial:
                    description: noTrial is set once the export has found no trial
                      to run, and asks for the rollout's last step.
                    type: boolean
                  origins:
                    description: origins describes each workload as it was when the
                      update began.
                    items:
                      description: ExportOrigin describes a workload before its update
                        to a candidate.
                      properties:
                        hadLapse:
                          description: hadLapse is set if a pod had turned unready
                            within the last bake time.
                          type: boolean
                        startTime:
                          description: startTime is when the containers of its longest-running
                            pod started.
                          format: date-time
                          type: string
                        template:
                          description: template is a hash of its pod template.
                          type: string
                        workload:
                          description: workload is the workload's kind and name.
                          type: string
                      required:
                      - template
                      - workload
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  ownTrial:
                    description: |-
                      ownTrial describes a trial outside the channel's rollouts. It is set while an export of the group has
                      status.untried.
                    properties:
                      acceptedTime:
                        description: acceptedTime is when the updated workloads accepted
                          the content. The final bake starts then.
                        format: date-time
                        type: string
                      cause:
                        description: cause classifies the failure, and decides whether
                          the attempt is retried.
                        type: string
                      failedInTrial:
                        description: failedInTrial is set if the failure occurred
                          in a trial pod.
                        type: boolean
                      failure:
                        description: failure says why the last attempt failed. It
                          stays during a retry.
                        type: string
                      id:
                        description: id is when the attempt began, in milliseconds
                          since 1970.
                        format: int64
                        type: integer
                      outageRetries:
                        description: outageRetries counts the retries made because
                          the workloads are failing on the old content.
                        format: int32
                        type: integer
                      passed:
                        description: passed is set once the final bake has ended.
                        type: boolean
                      rejectedTime:
                        description: rejectedTime is when the attempt failed.
                        format: date-time
                        type: string
                      release:
                        description: release names the release that has the untried
                          content.
                        type: string
                      retries:
                        description: retries counts the retries, excluding outageRetries.
                          Scheduled retries stop at 3.
                        format: int32
                        type: integer
                      setup:
                        description: setup is a hash of the pod templates and spec.rollout.
                          After a rejection, another setup gets another attempt.
                        type: string
                      triedInOutage:
                        description: triedInOutage is set if an attempt has run since
                          the workloads began to fail on the old content.
                        type: boolean
                    required:
                    - id
                    - release
                    type: object
                  phase:
                    description: phase is Trial, Updating, Updated or Rejected. It
                      is empty while no pod gets a candidate.
                    type: string
                  pods:
                    description: pods has the history of up to 256 pods that run the
                      candidate.
                    items:
                      description: ExportPod is the history of a pod that runs a candidate.
                      properties:
                        blocked:
                          description: blocked is set while Kubernetes can't run the
                            pod.
                          type: boolean
                        countedTime:
                          description: countedTime is when the last failure was counted.
                            It is set while the pod keeps failing.
                          format: date-time
                          type: string
                        exits:
                          additionalProperties:
                            format: int32
                            type: integer
                          description: exits counts the exits of each container, including
                            baseline exits (habits).
                          type: object
                        failure:
                          description: failure describes the last failure.
                          type: string
                        failures:
                          description: failures counts each exit that matches no entry
                            of habits, and each 30 s for which the pod kept failing.
                          format: int32
                          type: integer
                        lapses:
                          description: |-
                            lapses counts how often the pod has turned unready. It resets once the pod stays healthy for the bake
                            time.
                          format: int32
                          type: integer
                        name:
                          description: name is the pod's name.
                          type: string
                        owner:
                          description: owner is the name of its trial, or the kind
                            and name of its workload.
                          type: string
                        reason:
                          description: 'reason is the kind of the last failure: crash
                            or probe.'
                          type: string
                        startTime:
                          description: startTime is when the pod's timeout began.
                            It is cleared once the pod stays healthy for the bake
                            time.
                          format: date-time
                          type: string
                        uid:
                          description: uid distinguishes pods of the same name.
                          type: string
                        worked:
                          description: worked is set once the pod has been ready for
                            10 s.
                          type: boolean
                        workingTime:
                          description: workingTime is when the pod's current healthy
                            period began.
                          format: date-time
                          type: string
                      required:
                      - name
                      - owner
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  progress:
                    description: progress records when the workloads' update last
                      advanced.
                    properties:
                      ready:
                        description: ready is the highest number of pods with these
                          templates that were ready at once.
                        format: int32
                        type: integer
                      templates:
                        description: templates is a hash of the workloads' pod templates.
                        type: string
                      time:
                        description: time is when ready reached its value.
                        format: date-time
                        type: string
                    required:
                    - ready
                    - templates
                    - time
                    type: object
                  reason:
                    description: 'reason is the kind of the failure: check, crash
                      or probe.'
                    type: string
                  rejectedSetup:
                    description: rejectedSetup is a hash of the pod templates and
                      spec.rollout at the rejection.
                    type: string
                  release:
                    description: 'release names the candidate: the release being rolled
                      out.'
                    type: string
                  rescueFailed:
                    description: rescueFailed is set if the workloads got a candidate
                      while failsOnStable was set, and were rolled back.
                    type: boolean
                  retries:
                    description: retries counts how often the operator has replaced
                      trials whose pods also failed on the stable content.
                    format: int32
                    type: integer
                  returnTime:
                    description: |-
                      returnTime is when workloads without a trial were rolled back, after failing on both the candidate and the
                      stable content.
                    format: date-time
                    type: string
                  setAside:
                    description: setAside is set if the rollout has skipped this export
                      since it rejected the candidate, as in a halt.
                    type: boolean
                  setupChanged:
                    description: |-
                      setupChanged is set once the workloads work with other templates or another spec.rollout.
                      The ConfigChannel then tries the rejected candidate again.
                    type: boolean
                  sharedTime:
                    description: |-
                      sharedTime is when the workloads themselves got a candidate. It is cleared once the candidate is stable,
                      or no pod runs it.
                    format: date-time
                    type: string
                  shortages:
                    description: shortages lists the Deployments whose trials find
                      no node, quota or volume.
                    items:
                      description: ExportShortage records that a trial lacks a node,
                        quota or a volume.
                      properties:
                        deployment:
                          description: deployment is the Deployment's name.
                          type: string
                        time:
                          description: time is when the shortage began.
                          format: date-time
                          type: string
                      required:
                      - deployment
                      - time
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  stableHash:
                    description: |-
                      stableHash identifies the stable content of the export's group: the exports that share a channel and a
                      workload. It is set with failure or ownTrial.
                    type: string
                  startSeconds:
                    description: |-
                      startSeconds is how long the slowest pod of a workload without a trial took to get ready
                      on the stable content. It is 0 if the time is unknown.
                    format: int64
                    type: integer
                type: object
              secretName:
                description: secretName names the Secret that the export has written,
                  while it exists.
                maxLength: 63
                type: string
              skippedTrial:
                description: skippedTrial is set if the last change of the content
                  came with another spec.templateHash, and so had no trial.
                type: boolean
              sourceHash:
                description: sourceHash identifies the cluster, source, format and
                  target that the export last read.
                type: string
              sources:
                description: sources is no longer set.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              standby:
                description: standby is set with spec.templateHash if the workload's
                  pod template, when last seen, named another copy.
                type: boolean
              templateAhead:
                description: |-
                  templateAhead is set while a workload has a new pod spec, and the original's change that came with it
                  isn't stable.
                type: boolean
              templateHash:
                description: templateHash is spec.templateHash of the copy that this
                  status describes.
                type: string
              untried:
                description: |-
                  untried is set while the export withholds content of the stable release that no pod has tested, for
                  example after an edit of spec.source.
                properties:
                  digest:
                    description: digest is a hash of the untried content, like status.digest.
                      It is empty while the content can't be exported.
                    type: string
                  previousKind:
                    description: |-
                      previousKind is the kind of the object that keeps the old content, with the label
                      conclave.dev/previous. It is empty if the export found no old content.
                    enum:
                    - ConfigMap
                    - Secret
                    type: string
                  previousRevision:
                    description: previousRevision is status.revision of the old content.
                    format: int64
                    type: integer
                type: object
              unused:
                description: unused is set if the export has spec.rollout, and no
                  pod template in spec.restart refers to the copy.
                type: boolean
              wasImmutable:
                description: |-
                  wasImmutable is set from when the ConfigMap or Secret is immutable until it has been deleted, and no pod
                  uses its name. Nodes may serve its old content for that long.
                type: boolean
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'the name must have at most 63 characters: a label and an annotation
            contain it'
          rule: self.metadata.name.size() <= 63
        - message: spec.copyOf names the export's own copy; give the ConfigExport
            another name, such as NAME-live
          rule: '!has(self.spec.copyOf) || self.spec.copyOf != self.metadata.name'
    served: true
    storage: true
    subresources:
      status: {}
