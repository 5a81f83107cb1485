package v1

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// MaxReplicas is the largest number of members.
const MaxReplicas = 7

// Validate returns the errors for which the operator leaves a cluster alone. The CRD has all other rules.
//
// It checks label selectors, which CEL can't. It also repeats the rules that protect the quorum and the data,
// because an outdated or edited CRD may lack a rule or a default.
func (c *RaftCluster) Validate() field.ErrorList {
	spec := field.NewPath("spec")
	policy := spec.Child("networkPolicy")
	return slices.Concat(
		c.Spec.validateQuorum(spec),
		c.Spec.validateData(spec),
		validateSelectors(policy.Child("clientFrom"), c.Spec.NetworkPolicy.ClientFrom),
		validateSelectors(policy.Child("monitoringFrom"), c.Spec.NetworkPolicy.MonitoringFrom),
	)
}

// validateQuorum checks the fields whose wrong value could keep the members from starting or from electing a leader.
func (s *RaftClusterSpec) validateQuorum(spec *field.Path) field.ErrorList {
	raft := spec.Child("raft")
	heartbeat := int64(s.Raft.HeartbeatIntervalMilliseconds)
	electionMin := int64(s.Raft.ElectionTimeoutMinMilliseconds)
	electionMax := int64(s.Raft.ElectionTimeoutMaxMilliseconds)
	return slices.Concat(
		oneOf(spec.Child("replicas"), s.Replicas, 1, 3, 5, 7),
		oneOf(spec.Child("tls", "mode"), s.TLS.Mode, TLSOperator, TLSDisabled),
		atLeast(raft.Child("heartbeatIntervalMilliseconds"), heartbeat, 10),
		atLeast(raft.Child("electionTimeoutMinMilliseconds"), electionMin, 5*heartbeat),
		atLeast(raft.Child("electionTimeoutMaxMilliseconds"), electionMax, electionMin+10),
		atLeast(raft.Child("snapshotThresholdEntries"), s.Raft.SnapshotThresholdEntries, 100),
		// A leader needs this time to hand over before its pod stops.
		atLeast(spec.Child("update", "leaderTransferTimeoutSeconds"), int64(s.Update.LeaderTransferTimeoutSeconds), 1),
		atLeast(spec.Child("pod", "terminationGracePeriodSeconds"), s.Pod.TerminationGracePeriodSeconds, 10),
	)
}

// validateData checks the fields whose wrong value could make the operator delete volumes or history.
func (s *RaftClusterSpec) validateData(spec *field.Path) field.ErrorList {
	retention := spec.Child("storage", "retention")
	replacement := spec.Child("recovery", "memberReplacement")
	inherited := spec.Child("inheritedMetadata")
	errs := slices.Concat(
		oneOf(spec.Child("reconcilePolicy"), s.ReconcilePolicy, ReconcileManaged, ReconcilePaused),
		oneOf(retention.Child("whenDeleted"), s.Storage.Retention.WhenDeleted, RetentionRetain, RetentionDelete),
		oneOf(retention.Child("whenScaled"), s.Storage.Retention.WhenScaled, RetentionRetain, RetentionDelete),
		oneOf(replacement.Child("mode"), s.Recovery.MemberReplacement.Mode, ReplacementAutomatic, ReplacementManual),
		atLeast(replacement.Child("afterSeconds"), int64(s.Recovery.MemberReplacement.AfterSeconds), 60),
		// The operator's labels and annotations say which cluster a pod or volume belongs to.
		forbidOwnKeys(inherited.Child("labels"), s.InheritedMetadata.Labels),
		forbidOwnKeys(inherited.Child("annotations"), s.InheritedMetadata.Annotations),
		forbidOwnKeys(spec.Child("pod", "labels"), s.Pod.Labels),
		forbidOwnKeys(spec.Child("pod", "annotations"), s.Pod.Annotations),
	)
	if size := s.Storage.Size; size.Sign() <= 0 {
		errs = append(errs, field.Invalid(spec.Child("storage", "size"), size.String(), "must be above zero"))
	}
	if size := s.Store.History.Size; size != nil && size.Cmp(resource.MustParse("1Mi")) < 0 {
		errs = append(errs, field.Invalid(spec.Child("store", "history", "size"), size.String(), "must be at least 1Mi"))
	}
	return errs
}

// validateSelectors checks the peers' label selectors. The API server would refuse them only in the NetworkPolicy.
func validateSelectors(path *field.Path, peers []NetworkPeer) field.ErrorList {
	var errs field.ErrorList
	var options metav1validation.LabelSelectorValidationOptions
	for i, peer := range peers {
		at := path.Index(i)
		errs = slices.Concat(errs,
			metav1validation.ValidateLabelSelector(peer.PodSelector, options, at.Child("podSelector")),
			metav1validation.ValidateLabelSelector(peer.NamespaceSelector, options, at.Child("namespaceSelector")),
		)
	}
	return errs
}

// oneOf requires one of the allowed values.
func oneOf[T ~string | ~int32](path *field.Path, value T, allowed ...T) field.ErrorList {
	if slices.Contains(allowed, value) {
		return nil
	}
	names := make([]string, len(allowed))
	for i := range allowed {
		names[i] = fmt.Sprint(allowed[i])
	}
	return field.ErrorList{field.NotSupported(path, value, names)}
}

func atLeast(path *field.Path, value, minimum int64) field.ErrorList {
	if value < minimum {
		return field.ErrorList{field.Invalid(path, value, fmt.Sprintf("must be at least %d", minimum))}
	}
	return nil
}

// forbidOwnKeys refuses the label and annotation keys that are reserved for the operator.
func forbidOwnKeys(path *field.Path, entries map[string]string) field.ErrorList {
	var errs field.ErrorList
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		if strings.HasPrefix(key, "conclave.dev/") {
			errs = append(errs, field.Forbidden(path.Key(key), "keys under conclave.dev/ belong to the operator"))
		}
	}
	return errs
}
