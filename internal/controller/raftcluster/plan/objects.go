package plan

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// staticObjects returns the objects that must exist before the StatefulSet, in the order in which
// they are applied.
func staticObjects(in resources.Input) []Object {
	objects := []Object{
		resources.ServiceAccount(in),
		resources.ConfigMap(in),
		resources.PeersService(in),
		resources.ClientService(in),
	}
	if len(in.Authorities) > 0 {
		objects = append(objects, resources.CAConfigMap(in))
	}
	if pdb := resources.PodDisruptionBudget(in); pdb != nil {
		objects = append(objects, pdb)
	}
	if policy := resources.NetworkPolicy(in); policy != nil {
		objects = append(objects, policy)
	}
	return objects
}

// votersToProtect returns the number of voters for which the PodDisruptionBudget is sized. It comes
// from the leader or, without a leader, from the status. Before the first leader, every member counts as
// a voter.
//
// The PDB must be safe both before and after the next membership change. So going from three voters to two, it
// is sized for two, which allows no eviction, before the removal. A single voter gets no PDB. So going from one
// to two, it is sized for two before the promotion, and going back, it stays until the removal is done.
func votersToProtect(o *Observed, plan Plan) int32 {
	if plan.view.leader != nil {
		voters := int32(len(plan.view.voters()))
		change, _ := plan.membership.step.(ChangeMembership)
		switch {
		case voters > 2:
			voters -= plan.membership.removedVoters
		case voters == 1 && change.Kind == admin.Promote:
			voters = 2
		}
		return voters
	}
	var voters int32
	for _, member := range o.Cluster.Status.Members {
		if member.Role == v1.MemberVoter {
			voters++
		}
	}
	if voters == 0 {
		return plan.identity.podCount
	}
	return voters
}

// isOptional reports whether a cluster may run without an object of this kind.
func isOptional(object Object) bool {
	switch object.(type) {
	case *policyv1.PodDisruptionBudget, *networkingv1.NetworkPolicy:
		return true
	}
	return false
}

// unwantedObjects returns the owned objects that the cluster's spec and size no longer need.
func unwantedObjects(o *Observed, wanted []Object) []Object {
	keep := map[string]bool{}
	for _, object := range wanted {
		keep[OwnedKey(object, object.GetName())] = true
	}
	var unwanted []Object
	for _, key := range sortedNames(o.Owned) {
		if object := o.Owned[key]; isOptional(object) && !keep[key] && metav1.IsControlledBy(object, o.Cluster) {
			unwanted = append(unwanted, object)
		}
	}
	return unwanted
}

// changedObjects annotates the wanted objects with their hashes, and returns those that must be
// applied.
func changedObjects(o *Observed, wanted []Object) []Object {
	var changed []Object
	for _, object := range wanted {
		setAppliedHash(object)
		live := o.Owned[OwnedKey(object, object.GetName())]
		if o.needsApply(object, live) {
			changed = append(changed, object)
		}
	}
	return changed
}

// needsApply reports whether the live object differs from the wanted one in a way that an apply could change.
// The work of an admission webhook, for example, would only be repeated.
func (o *Observed) needsApply(wanted, live Object) bool {
	return !IsUpToDate(wanted, live) && !o.isLastApplyResult(wanted, live)
}

// getsResizePolicy reports whether the pod template should have the policy that restarts a container when its
// memory is resized in place. withoutPolicy is the input with that policy off.
//
// A StatefulSet from an older operator lacks the policy, and adding it would restart every pod. So such a
// StatefulSet gets it only when its pod template changes for another reason.
func getsResizePolicy(o *Observed, withoutPolicy resources.Input) bool {
	live := o.StatefulSet()
	if live == nil || resources.RestartsOnResize(live) {
		return true
	}
	wanted := resources.StatefulSet(withoutPolicy)
	// The hash covers the annotations that record the image, so include them if the live StatefulSet has them.
	if live.GetAnnotations()[annotationImage] != "" {
		wanted = recordedImage(o).statefulSet(withoutPolicy)
	}
	setAppliedHash(wanted)
	if AppliedHash(wanted) == AppliedHash(live) {
		// The operator wants what it last applied. Any difference is an external edit, such as a webhook's.
		return false
	}
	template := func(set Object) any {
		fields, _, _ := unstructured.NestedFieldNoCopy(Content(set), "spec", "template")
		return fields
	}
	return !covers(template(live), template(wanted))
}

// ApplyResult records an apply: the hash of the wanted object, and the resulting resource version.
type ApplyResult struct{ Hash, Version string }

// isLastApplyResult reports whether the live object is the unchanged result of applying the wanted one. The two
// may still differ, such as after a mutating webhook, but another apply would only give the same result.
func (o *Observed) isLastApplyResult(wanted, live Object) bool {
	if live == nil {
		return false
	}
	last, ok := o.ApplyResults[live.GetUID()]
	return ok && last == ApplyResult{Hash: AppliedHash(wanted), Version: live.GetResourceVersion()}
}

// AppliedHash returns the hash of the desired state that an object is annotated with.
func AppliedHash(object Object) string {
	return object.GetAnnotations()[v1.AnnotationAppliedHash]
}

// setAppliedHash annotates a wanted object with the hash of its content.
func setAppliedHash(object Object) {
	content, err := json.Marshal(object)
	if err != nil {
		panic(fmt.Sprintf("plan: %s can't be written as JSON: %v", Describe(object), err))
	}
	sum := sha256.Sum256(content)
	annotations := object.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	annotations[v1.AnnotationAppliedHash] = hex.EncodeToString(sum[:16])
	object.SetAnnotations(annotations)
}

// IsUpToDate reports whether applying the wanted object would change nothing. Asking the API server
// instead would cost one write request per object and reconcile.
//
// The hash shows whether the wanted object has changed since the last apply. The comparison shows
// whether another client has edited one of its fields. Fields that others added are ignored.
func IsUpToDate(wanted, live Object) bool {
	if live == nil || AppliedHash(live) != AppliedHash(wanted) {
		return false
	}
	want, have := Content(wanted), Content(live)
	delete(want, "apiVersion") // typed objects from the cache lack both
	delete(want, "kind")
	return covers(have, want)
}

// Content returns an object's fields, without its status and creation timestamp.
func Content(object Object) map[string]any {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object)
	if err != nil {
		panic(fmt.Sprintf("plan: %s can't be written as JSON: %v", Describe(object), err))
	}
	unstructured.RemoveNestedField(fields, "status")
	unstructured.RemoveNestedField(fields, "metadata", "creationTimestamp")
	return fields
}

// covers reports whether the JSON value have contains everything in want. A list may have extra
// items at its end, which another client added.
func covers(have, want any) bool {
	switch want := want.(type) {
	case nil:
		return true
	case map[string]any:
		fields, ok := have.(map[string]any)
		if !ok {
			return len(want) == 0
		}
		for key, value := range want {
			if !covers(fields[key], value) {
				return false
			}
		}
		return true
	case []any:
		items, _ := have.([]any)
		if len(items) < len(want) {
			return false
		}
		for i := range want {
			if !covers(items[i], want[i]) {
				return false
			}
		}
		return true
	default:
		return reflect.DeepEqual(have, want)
	}
}

// missingSecrets returns the names of the token Secrets that the operator has yet to create.
func missingSecrets(o *Observed) []string {
	var names []string
	for _, name := range append(TokenSecrets(o.Cluster.Name), o.JobSecrets()...) {
		if o.Owned[OwnedKey(&corev1.Secret{}, name)] == nil {
			names = append(names, name)
		}
	}
	return names
}

// claimsWithoutID returns the members' PVCs that still need the cluster ID annotation. That
// annotation means that the volume may hold acknowledged writes, so no PVC gets it before the
// first leader.
func claimsWithoutID(o *Observed, in resources.Input) []string {
	// A pending restore has StateExisting too, although it has had no leader yet.
	hasHadLeader := in.InitialState == resources.StateExisting && in.Restore != resources.RestorePending
	if !hasHadLeader {
		return nil
	}
	if in.Recovery != (resources.Recovery{}) {
		return nil // A recovery annotates the survivor's PVC itself, and deletes the rest.
	}
	var names []string
	for ordinal := range in.Members {
		claim := o.Claims[resources.ClaimName(o.Cluster.Name, ordinal)]
		if claim != nil && claim.DeletionTimestamp == nil && claim.Annotations[v1.AnnotationClusterID] == "" {
			names = append(names, claim.Name)
		}
	}
	return names
}

func describeAll(objects []Object) string {
	names := make([]string, len(objects))
	for i, object := range objects {
		names[i] = Describe(object)
	}
	return strings.Join(names, ", ")
}

// Describe returns an object's kind and name, for messages.
func Describe(object Object) string {
	kind := fmt.Sprintf("%T", object)
	return kind[strings.LastIndex(kind, ".")+1:] + " " + object.GetName()
}
