package v1

// Condition types. The operator sets them in its first reconcile, and uses the status Unknown if it can't
// determine one.
const (
	// ConditionReady is the summary. It is True if Available, MembersReady, MembersUpdated,
	// MembershipStable, StoreConfigured and, with TLS, TLSReady are True, Stalled is
	// not, and the store isn't open by omission. Otherwise it has the reason of the first
	// that fails. UpgradePending doesn't count as a failure.
	ConditionReady = "Ready"
	// ConditionAvailable is True while a leader has heard from a quorum of voters within the
	// election timeout, so writes succeed. It is Unknown after the operator has been unable
	// to reach the members for ten seconds.
	ConditionAvailable = "Available"
	// ConditionMembersReady is True while the pod of every replica is ready, and no member is stale (unable to
	// confirm that it is current) or forked (its history differs from the leader's).
	ConditionMembersReady = "MembersReady"
	// ConditionMembersUpdated is True once every pod matches the spec.
	ConditionMembersUpdated = "MembersUpdated"
	// ConditionMembershipStable is True while the number of voters equals spec.replicas,
	// each has its own pod, and no change is in progress. It is Unknown while no leader
	// reports the membership.
	ConditionMembershipStable = "MembershipStable"
	// ConditionVolumesReady is True while every member's volume claim is bound and has the
	// requested size.
	ConditionVolumesReady = "VolumesReady"
	// ConditionTLSReady is True while members use TLS with valid certificates that the
	// operator can renew.
	ConditionTLSReady = "TLSReady"
	// ConditionQuorumAtRisk is True while the loss of one more voter, node or zone would
	// stop writes. It has no effect on Ready.
	ConditionQuorumAtRisk = "QuorumAtRisk"
	// ConditionStoreConfigured is True while the store has the settings of spec.store.
	ConditionStoreConfigured = "StoreConfigured"
	// ConditionCapacityAtRisk is True while the store is near a limit or could outgrow
	// a member. It is a warning and has no effect on Ready.
	ConditionCapacityAtRisk = "CapacityAtRisk"
	// ConditionAccessGuarded is True while every store namespace enforces its access
	// rules. Only its reason AccessUndeclared affects Ready and Stalled.
	ConditionAccessGuarded = "AccessGuarded"
	// ConditionIdentityReady is True while members have the current keys to verify
	// ServiceAccount tokens. It appears once they accept such tokens, and has no effect on Ready.
	ConditionIdentityReady = "IdentityReady"
	// ConditionBackupsCurrent is True while backups succeed on schedule. It exists
	// only with spec.backup and has no effect on Ready.
	ConditionBackupsCurrent = "BackupsCurrent"
	// ConditionCABundlesCurrent is True while the namespaces named in spec.configFrom
	// have the current CA bundle. It exists only if there are any, and has no effect on Ready.
	ConditionCABundlesCurrent = "CABundlesCurrent"
	// ConditionEncryptionCurrent is True while the Secret's first key encrypts all files of
	// every member. It exists only with spec.encryption. Only an unusable Secret or a missing key affects Ready.
	ConditionEncryptionCurrent = "EncryptionCurrent"
	// ConditionReconciling is True while the operator makes a change or waits for its
	// result.
	ConditionReconciling = "Reconciling"
	// ConditionStalled is True while the operator needs an admin's help.
	ConditionStalled = "Stalled"
	// ConditionPaused is True while spec.reconcilePolicy keeps the operator from
	// changing anything.
	ConditionPaused = "Paused"
)

// Reasons of Ready, which otherwise repeats the reason of a failing condition.
const (
	// ReasonAllGood: every condition that Ready depends on is healthy.
	ReasonAllGood = "AllGood"
	// ReasonCatchingUp: readers of a new or restored store wait for its rules and ConfigSets.
	// Reconciling repeats it. Available stays True, because ConfigSets and admins are served.
	ReasonCatchingUp = "CatchingUp"
)

// Reasons of Available.
const (
	// ReasonLeaderHasQuorum: the leader heard from a quorum of voters within the
	// election timeout.
	ReasonLeaderHasQuorum = "LeaderHasQuorum"
	// ReasonBootstrapping: the cluster is new, and the operator hasn't seen a leader yet.
	ReasonBootstrapping = "Bootstrapping"
	// ReasonRestoring: the first member waits for its backup.
	ReasonRestoring = "Restoring"
	// ReasonRestoreFailed: the backup could not be restored. Stalled repeats it.
	ReasonRestoreFailed = "RestoreFailed"
	// ReasonNoLeader: no responding member knows a leader, and the others are too few to
	// have one.
	ReasonNoLeader = "NoLeader"
	// ReasonQuorumLost: the leader can't reach a quorum, and the members that don't respond
	// are too few to have another leader.
	ReasonQuorumLost = "QuorumLost"
	// ReasonNoMemberRuns: no pod of the cluster is running.
	ReasonNoMemberRuns = "NoMemberRuns"
	// ReasonLeaderUnreachable: members follow a leader that doesn't answer the
	// operator.
	ReasonLeaderUnreachable = "LeaderUnreachable"
	// ReasonMembersUnreachable: enough pods to form a quorum run but don't answer the
	// operator. They may have a leader.
	ReasonMembersUnreachable = "MembersUnreachable"
)

// Reasons of MembersReady. When several apply, the one listed first is given.
const (
	// ReasonAllMembersReady: the pod of every replica is ready.
	ReasonAllMembersReady = "AllMembersReady"
	// ReasonMemberForked: a member's history differs from the leader's. The member saves
	// a backup and repairs itself, and the operator doesn't replace it.
	ReasonMemberForked = "MemberForked"
	// ReasonImagePullFailed: the kubelet can't pull a pod's image.
	ReasonImagePullFailed = "ImagePullFailed"
	// ReasonPodRejected: the kubelet can't create or start a pod's container.
	ReasonPodRejected = "PodRejected"
	// ReasonCrashLooping: a pod's container keeps exiting.
	ReasonCrashLooping = "CrashLooping"
	// ReasonUnschedulable: the scheduler finds no node for a pod.
	ReasonUnschedulable = "Unschedulable"
	// ReasonAwaitingAdd: a pod has an empty volume and waits to be added to the cluster.
	ReasonAwaitingAdd = "AwaitingAdd"
	// ReasonMemberRemoved: a pod runs a member that was removed from the cluster.
	ReasonMemberRemoved = "MemberRemoved"
	// ReasonPodMissing: a replica has no pod.
	ReasonPodMissing = "PodMissing"
	// ReasonMemberNotReady: a pod runs or starts, and isn't ready.
	ReasonMemberNotReady = "MemberNotReady"
	// ReasonMemberStale: a member runs, but can't confirm that its state is current. The
	// message names the likely cause.
	ReasonMemberStale = "MemberStale"
)

// Reasons of MembersUpdated.
const (
	// ReasonAllMembersUpdated: every pod matches the spec.
	ReasonAllMembersUpdated = "AllMembersUpdated"
	// ReasonRollingOut: the operator replaces the pods one by one. The message names the
	// next pod, or the pods that have yet to rejoin.
	ReasonRollingOut = "RollingOut"
	// ReasonRolloutBlocked: the rollout waits for a leader, or for the named members to
	// become healthy.
	ReasonRolloutBlocked = "RolloutBlocked"
	// ReasonUpdatedMemberNotReady: a replaced pod hasn't rejoined within
	// spec.update.memberReadyTimeoutSeconds. The outdated pods keep running.
	ReasonUpdatedMemberNotReady = "MemberNotReady"
	// ReasonLeaderTransferFailed: only the leader's pod is outdated, and the leadership
	// transfer exceeded spec.update.leaderTransferTimeoutSeconds.
	ReasonLeaderTransferFailed = "LeaderTransferFailed"
	// ReasonUpgradePending: the cluster keeps its image until it may take the operator's new
	// default. If all else is healthy, Ready is True with this reason.
	ReasonUpgradePending = "UpgradePending"
	// ReasonDowngradeHeld: the wanted image lacks the store's feature level, so the cluster keeps
	// its image. Stalled repeats it.
	ReasonDowngradeHeld = "DowngradeHeld"
	// ReasonRolloutPaused: pods are outdated, but spec.reconcilePolicy is Paused.
	ReasonRolloutPaused = "RolloutPaused"
	// ReasonNotObserved: the StatefulSet doesn't exist yet, or its controller
	// hasn't seen the latest change.
	ReasonNotObserved = "NotObserved"
)

// Reasons of MembershipStable. Reconciling repeats them during a change.
const (
	// ReasonMembershipComplete: the number of voters equals spec.replicas.
	ReasonMembershipComplete = "MembershipComplete"
	// ReasonScalingOut: a member is being added.
	ReasonScalingOut = "ScalingOut"
	// ReasonScalingIn: a member is being removed.
	ReasonScalingIn = "ScalingIn"
	// ReasonJoinFailing: a new member still isn't a voter after the operator's last retry.
	ReasonJoinFailing = "JoinFailing"
	// ReasonReplacing: the operator replaces a lost member with a new one of the same name.
	ReasonReplacing = "Replacing"
	// ReasonRecoveringQuorum: the operator rebuilds the cluster from one survivor.
	ReasonRecoveringQuorum = "RecoveringQuorum"
	// ReasonRemovalUnsafe: removing a member now would leave no quorum.
	ReasonRemovalUnsafe = "RemovalUnsafe"
	// ReasonMembershipPaused: a membership change is due, but spec.reconcilePolicy is
	// Paused.
	ReasonMembershipPaused = "MembershipPaused"
	// ReasonMembershipUnknown: no leader reports the membership, or a change is not
	// committed yet.
	ReasonMembershipUnknown = "MembershipUnknown"
)

// Reasons of VolumesReady.
const (
	// ReasonAllVolumesBound: every member's claim is bound.
	ReasonAllVolumesBound = "AllVolumesBound"
	// ReasonVolumePending: a claim waits for a volume.
	ReasonVolumePending = "VolumePending"
	// ReasonVolumeMissing: a replica has no claim, or its claim is being deleted.
	ReasonVolumeMissing = "VolumeMissing"
	// ReasonVolumeLost: a claim's volume is gone.
	ReasonVolumeLost = "VolumeLost"
	// ReasonVolumeExpanding: the operator expands the volumes one by one.
	ReasonVolumeExpanding = "VolumeExpanding"
	// ReasonStorageClassUnchangeable: the spec names another StorageClass, but the cluster
	// already has volumes, running pods or user-created claims.
	ReasonStorageClassUnchangeable = "StorageClassUnchangeable"
	// ReasonVolumeExpansionRefused: the API server refuses to let a claim grow.
	ReasonVolumeExpansionRefused = "VolumeExpansionRefused"
)

// Reasons of TLSReady.
const (
	// ReasonCertificatesValid: all certificates are valid.
	ReasonCertificatesValid = "CertificatesValid"
	// ReasonRenewalDue: the certificates are valid, and a certificate or the CA is due for
	// renewal.
	ReasonRenewalDue = "RenewalDue"
	// ReasonReplacingAuthority: members trust more than one CA during a rotation.
	ReasonReplacingAuthority = "ReplacingAuthority"
	// ReasonCertificatesMissing: some certificates are missing or unreadable.
	ReasonCertificatesMissing = "CertificatesMissing"
	// ReasonCertificatesExpired: a member's certificate has expired.
	ReasonCertificatesExpired = "CertificatesExpired"
	// ReasonAuthorityLost: the CA's key is missing or unreadable, so the operator can't
	// renew the certificates.
	ReasonAuthorityLost = "AuthorityLost"
	// ReasonCASecretUnusable: the Secret of spec.tls.caSecretName is missing or holds
	// no valid CA. Stalled repeats it for a new cluster.
	ReasonCASecretUnusable = "CASecretUnusable"
	// ReasonServerSecretUnusable: the Secret of spec.tls.serverSecretName is missing or holds
	// no valid server certificate.
	ReasonServerSecretUnusable = "ServerSecretUnusable"
	// ReasonTLSDisabled: spec.tls.mode is Disabled.
	ReasonTLSDisabled = "TLSDisabled"
	// ReasonModeUnchangeable: the spec enables TLS, but the cluster was created without it.
	ReasonModeUnchangeable = "ModeUnchangeable"
)

// Reasons of CABundlesCurrent.
const (
	// ReasonBundlesCurrent: each namespace that exists has the current bundle.
	ReasonBundlesCurrent = "BundlesCurrent"
	// ReasonBundlesPending: the operator has yet to write a copy.
	ReasonBundlesPending = "BundlesPending"
	// ReasonBundleNotWritten: another ConfigMap or the API server prevents a copy.
	ReasonBundleNotWritten = "BundleNotWritten"
)

// Reasons of QuorumAtRisk.
const (
	// ReasonLossTolerated: the cluster can lose any one node.
	ReasonLossTolerated = "LossTolerated"
	// ReasonOneLossStopsWrites: voters are unhealthy, and one more failure would stop
	// writes.
	ReasonOneLossStopsWrites = "OneLossStopsWrites"
	// ReasonVotersShareNode: one node holds so many voters that its loss stops writes.
	ReasonVotersShareNode = "VotersShareNode"
	// ReasonVotersShareZone: one zone holds so many voters that its loss stops writes.
	ReasonVotersShareZone = "VotersShareZone"
	// ReasonSingleVoter: the cluster has one voter and tolerates no failure.
	ReasonSingleVoter = "SingleVoter"
	// ReasonNoQuorum: the quorum is already lost.
	ReasonNoQuorum = "NoQuorum"
	// ReasonVotersUnknown: no leader reports the voters' health.
	ReasonVotersUnknown = "VotersUnknown"
)

// Reasons of StoreConfigured.
const (
	// ReasonSettingsApplied: every field of spec.store is in effect.
	ReasonSettingsApplied = "SettingsApplied"
	// ReasonSettingsPending: the operator has yet to change a setting.
	ReasonSettingsPending = "SettingsPending"
	// ReasonSettingsRefused: the leader refuses the change.
	ReasonSettingsRefused = "SettingsRefused"
	// ReasonSettingsUnknown: there is no leader to ask.
	ReasonSettingsUnknown = "SettingsUnknown"
)

// Reasons of CapacityAtRisk. When several apply, the one listed first is given.
const (
	// ReasonCapacitySufficient: the settings fit, and no limit is near.
	ReasonCapacitySufficient = "CapacitySufficient"
	// ReasonMemoryNearlyFull: a member's state takes 90% of the memory it may use.
	ReasonMemoryNearlyFull = "MemoryNearlyFull"
	// ReasonQuotaNearlyUsed: keys and values take 90% of the quota.
	ReasonQuotaNearlyUsed = "QuotaNearlyUsed"
	// ReasonSettingsTooLarge: a full store would exceed a member's memory or volume.
	ReasonSettingsTooLarge = "SettingsTooLarge"
	// ReasonCapacityUnknown: no member reports its capacity.
	ReasonCapacityUnknown = "CapacityUnknown"
)

// Reasons of AccessGuarded.
const (
	// ReasonAccessEnforced: every namespace enforces its rules.
	ReasonAccessEnforced = "AccessEnforced"
	// ReasonAccessOpen: a namespace, or the default, is open.
	ReasonAccessOpen = "AccessOpen"
	// ReasonAccessUndeclared: the store is open, and the spec names no mode. Ready and Stalled
	// repeat it if all else is healthy. The operator continues all its work.
	ReasonAccessUndeclared = "AccessUndeclared"
	// ReasonAccessReported: the weakest mode is report.
	ReasonAccessReported = "AccessReported"
	// ReasonAccessPending: the operator has yet to set spec.access.mode.
	ReasonAccessPending = "AccessPending"
	// ReasonAccessRefused: the leader refuses spec.access.mode, or a declared rule that it waits for.
	ReasonAccessRefused = "AccessRefused"
	// ReasonAccessUnknown: there is no leader to ask.
	ReasonAccessUnknown = "AccessUnknown"
)

// Reasons of IdentityReady.
const (
	// ReasonKeysCurrent: every running member has the current signing keys.
	ReasonKeysCurrent = "KeysCurrent"
	// ReasonKeysPending: a member has not loaded the current keys.
	ReasonKeysPending = "KeysPending"
	// ReasonKeysUnavailable: the operator can't read or store the keys.
	ReasonKeysUnavailable = "KeysUnavailable"
	// ReasonAudienceUnsafe: spec.access.audience is the API server's audience.
	ReasonAudienceUnsafe = "AudienceUnsafe"
	// ReasonSignInUnavailable: spec.access.oidc is unusable, or a member can't reach its provider.
	ReasonSignInUnavailable = "SignInUnavailable"
	// ReasonIdentityUnknown: no running member answers.
	ReasonIdentityUnknown = "IdentityUnknown"
)

// Reasons of BackupsCurrent.
const (
	// ReasonBackupSucceeded: the last backup succeeded and is recent.
	ReasonBackupSucceeded = "BackupSucceeded"
	// ReasonBackupPending: the CronJob waits for the members.
	ReasonBackupPending = "BackupPending"
	// ReasonNoBackupYet: the CronJob has yet to take its first backup.
	ReasonNoBackupYet = "NoBackupYet"
	// ReasonBackupNotScheduled: the operator can't set up a working CronJob.
	ReasonBackupNotScheduled = "BackupNotScheduled"
	// ReasonBackupFailed: a Job after the last good backup failed or can't start.
	ReasonBackupFailed = "BackupFailed"
	// ReasonBackupOverdue: two scheduled times passed without a good backup.
	ReasonBackupOverdue = "BackupOverdue"
)

// Reasons of EncryptionCurrent.
const (
	// ReasonVolumesEncrypted: every member uses only the Secret's first key.
	ReasonVolumesEncrypted = "VolumesEncrypted"
	// ReasonBackupsUnencrypted: the volumes are encrypted as with VolumesEncrypted, so the condition is
	// True. But spec.backup has no recipients.
	ReasonBackupsUnencrypted = "BackupsUnencrypted"
	// ReasonEncryptionNotStarted: the pods have no key yet, so spec.encryption may be removed.
	ReasonEncryptionNotStarted = "EncryptionNotStarted"
	// ReasonEncryptionPending: a member has files that are plain or have another key.
	ReasonEncryptionPending = "EncryptionPending"
	// ReasonLeftoversRemain: a directory of old data that a member moved aside is unencrypted or has another
	// key.
	ReasonLeftoversRemain = "LeftoversRemain"
	// ReasonKeySecretUnusable: the Secret is missing or invalid.
	ReasonKeySecretUnusable = "KeySecretUnusable"
	// ReasonEncryptionKeyMissing: the Secret lacks a key that a member uses.
	ReasonEncryptionKeyMissing = "EncryptionKeyMissing"
	// ReasonEncryptionUnknown: a member doesn't answer.
	ReasonEncryptionUnknown = "EncryptionUnknown"
)

// Reasons of Reconciling.
const (
	// ReasonSettled: nothing is left to do.
	ReasonSettled = "Settled"
	// ReasonCreatingSecrets: the operator creates the token Secrets.
	ReasonCreatingSecrets = "CreatingSecrets"
	// ReasonApplyingObjects: the operator creates or corrects the cluster's objects.
	ReasonApplyingObjects = "ApplyingObjects"
	// ReasonAdoptingObjects: the RaftCluster becomes the owner of restored objects.
	ReasonAdoptingObjects = "AdoptingObjects"
	// ReasonConfiguringStore: spec.store is not in effect yet.
	ReasonConfiguringStore = "ConfiguringStore"
	// ReasonRenewingCertificates: the operator issues or renews certificates or the CA.
	ReasonRenewingCertificates = "RenewingCertificates"
	// ReasonExpandingVolumes: a volume expansion is pending.
	ReasonExpandingVolumes = "ExpandingVolumes"
	// ReasonSettingRetention: the operator applies spec.storage.retention.whenDeleted to the
	// volume claims.
	ReasonSettingRetention = "SettingRetention"
	// ReasonCorrectingStorageClass: the operator recreates unbound claims with another
	// StorageClass or size.
	ReasonCorrectingStorageClass = "CorrectingStorageClass"
	// ReasonStampingVolumes: the operator annotates volume claims with the cluster ID.
	ReasonStampingVolumes = "StampingVolumes"
	// ReasonWaitingForLeader: the members have yet to agree on a leader.
	ReasonWaitingForLeader = "WaitingForLeader"
	// ReasonWaitingForMembers: pods have yet to become ready.
	ReasonWaitingForMembers = "WaitingForMembers"
	// ReasonWaitingForDeletion: objects of an earlier cluster of this name have
	// yet to disappear.
	ReasonWaitingForDeletion = "WaitingForDeletion"
	// ReasonWaitingForStatefulSet: the StatefulSet's controller has yet to see
	// the latest change.
	ReasonWaitingForStatefulSet = "WaitingForStatefulSet"
)

// Reasons of Stalled.
const (
	// ReasonNotStalled: the operator can proceed.
	ReasonNotStalled = "NotStalled"
	// ReasonInvalidSpec: the spec has a value that RaftCluster.Validate refuses.
	ReasonInvalidSpec = "InvalidSpec"
	// ReasonNameConflict: another owner's object has a name that the cluster needs.
	ReasonNameConflict = "NameConflict"
	// ReasonClusterIDConflict: the owned objects and volume claims carry
	// different cluster IDs.
	ReasonClusterIDConflict = "ClusterIDConflict"
	// ReasonVolumeOwnershipUnknown: existing claims with the cluster's name don't form one
	// complete cluster.
	ReasonVolumeOwnershipUnknown = "VolumeOwnershipUnknown"
	// ReasonVolumeRetained: a removed member's claim blocks a new member of the same name.
	ReasonVolumeRetained = "VolumeRetained"
	// ReasonRecoveryBlocked: the recovery of spec.recovery.quorumLoss can't start or
	// continue.
	ReasonRecoveryBlocked = "RecoveryBlocked"
	// ReasonCopiedFromNamespace: the volumes are a copy of a cluster in another
	// namespace.
	ReasonCopiedFromNamespace = "CopiedFromNamespace"
	// ReasonRequestRefused: the API server refuses a request of the operator.
	ReasonRequestRefused = "RequestRefused"
)

// Reasons of Paused.
const (
	// ReasonPausedBySpec: spec.reconcilePolicy is Paused.
	ReasonPausedBySpec = "PausedBySpec"
	// ReasonManaged: spec.reconcilePolicy is Managed.
	ReasonManaged = "Managed"
)
