package v1

// LabelCluster is the label that every object of a cluster carries, with the
// RaftCluster's name. It is the selector of the StatefulSet and the Services.
// Jobs and their pods have the value NAME.backup or NAME.restore.
const LabelCluster = "conclave.dev/cluster"

// LabelWatched is "true" on each workload that a ConfigExport restarts. The operator watches only those.
const LabelWatched = "conclave.dev/watched"

const (
	// AnnotationClusterID holds the cluster ID on the ConfigMap, the
	// StatefulSet and each volume claim of a cluster that has had a leader. A
	// claim that carries it may hold acknowledged writes.
	AnnotationClusterID = "conclave.dev/cluster-id"
	// AnnotationBootstrapped is "true" on the ConfigMap and the StatefulSet once the cluster
	// has had a leader. After that, a member with an empty volume never forms a cluster.
	AnnotationBootstrapped = "conclave.dev/bootstrapped"
	// AnnotationMembers is the number of pods that the StatefulSet should run. The ConfigMap
	// has it too, but the StatefulSet's value takes precedence.
	AnnotationMembers = "conclave.dev/members"
	// AnnotationRemovedMember marks the retained claim of a removed member, with that
	// member's ID. The cluster never uses the volume again.
	AnnotationRemovedMember = "conclave.dev/removed-member"
	// AnnotationGoesWith marks a claim that is deleted with the RaftCluster, or soon will
	// be. Its value is the RaftCluster's UID.
	AnnotationGoesWith = "conclave.dev/goes-with"
	// AnnotationLeftService is the time when the operator took a departing member's pod out
	// of the client Service.
	AnnotationLeftService = "conclave.dev/left-service"
	// AnnotationSilentSince is the time when the operator took a pod out of the client Service because
	// the leader didn't hear from its member. The operator removes it when it puts the pod back.
	AnnotationSilentSince = "conclave.dev/silent-since"
	// AnnotationTLS is the TLS mode, on the ConfigMap and the StatefulSet of a cluster with
	// TLS. It overrides the spec, because members can't switch one by one.
	AnnotationTLS = "conclave.dev/tls"
	// AnnotationCAOf marks the operator's copy of a CA bundle in another namespace. Its
	// value is the RaftCluster's NAMESPACE/NAME.
	AnnotationCAOf = "conclave.dev/ca-of"
	// AnnotationIdentity is "true" on the ConfigMap and the StatefulSet once members
	// verify ServiceAccount tokens. On a pod it is a version of the signing keys.
	AnnotationIdentity = "conclave.dev/identity"
	// AnnotationInitialAccessMode is the nodes' initial access mode, on the ConfigMap
	// and the StatefulSet of a cluster that was created with one.
	AnnotationInitialAccessMode = "conclave.dev/initial-access-mode"
	// AnnotationRestore is "pending", "catching-up" or "done" on the ConfigMap and the
	// StatefulSet of a cluster that starts from a backup.
	AnnotationRestore = "conclave.dev/restore"
	// AnnotationGeneration, on the restore Job, is the RaftCluster's generation.
	AnnotationGeneration = "conclave.dev/generation"
	// AnnotationConfigHash, on the pod template, is a hash of the settings that
	// a node reads only at its start, so that a change restarts the pods.
	AnnotationConfigHash = "conclave.dev/config-hash"
	// AnnotationRestartedTime, on the pod template, repeats spec.restartedTime.
	AnnotationRestartedTime = "conclave.dev/restarted-time"
	// AnnotationAppliedHash is a hash of an owned object as the operator last applied it. It
	// distinguishes a field that the operator has dropped from a field that others added.
	AnnotationAppliedHash = "conclave.dev/applied-hash"
)
