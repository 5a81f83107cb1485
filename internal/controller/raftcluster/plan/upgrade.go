package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// This file chooses the members' image. Two things can delay the wanted image:
//
//   - A new default image needs one of a few upgrade slots, so that not all clusters restart at once.
//   - An image that is too old for the store is held back, because it lacks the store's feature level.
//
// The choice is recorded on the StatefulSet, so it changes atomically with the pod template.

// LabelUpgrading is "true" on the StatefulSet of each cluster that holds an upgrade slot.
const LabelUpgrading = "conclave.dev/upgrading"

// These annotations of the StatefulSet hold the fields of imageState.
const (
	annotationImage         = "conclave.dev/image"
	annotationPreviousImage = "conclave.dev/previous-image"
	annotationRejectedImage = "conclave.dev/rejected-image"
)

// holdersNamedMax is how many of the upgrading clusters a message names.
const holdersNamedMax = 3

// UpgradeSlots limits how many clusters take a new default image at a time.
type UpgradeSlots struct {
	// Limit is the number of slots. Zero means no limit.
	Limit int
	// Holders lists the clusters that hold a slot, as sorted NAMESPACE/NAME. It is set if HasNewDefaultImage.
	Holders []string
}

// imageState holds the image choice that is recorded on a StatefulSet.
type imageState struct {
	// current is the image of the pod template, before an admission webhook rewrites it.
	current string
	// previous is the image before the update in progress. It is empty once all members are updated
	// and healthy.
	previous string
	// rejected is the wanted image, if a member has run it and lacked the store's feature level.
	// It keeps the operator from trying that image again.
	rejected string
	// hasSlot is set from the start of a paced upgrade until all members are updated and healthy.
	hasSlot bool
}

// imagePlan is the image that the cluster runs next.
type imagePlan struct {
	// state is the choice to record on the StatefulSet.
	state imageState
	// delay explains why state.current isn't the wanted image. It is zero if it is.
	delay explanation
	// mayTakeSlot means that the cluster is ready for its upgrade, and a slot is free.
	mayTakeSlot bool
}

// recordedImage returns the state on the live StatefulSet, or the zero value if there is none.
func recordedImage(o *Observed) imageState {
	set := o.StatefulSet()
	if set == nil {
		return imageState{}
	}
	return imageState{
		current:  cmp.Or(set.Annotations[annotationImage], nodeImage(&set.Spec.Template.Spec)),
		previous: set.Annotations[annotationPreviousImage],
		rejected: set.Annotations[annotationRejectedImage],
		hasSlot:  set.Labels[LabelUpgrading] == "true",
	}
}

// statefulSet returns the wanted StatefulSet, with the state recorded on it.
func (s imageState) statefulSet(in resources.Input) *appsv1.StatefulSet {
	set := resources.StatefulSet(in)
	set.Annotations[annotationImage] = s.current
	if s.previous != "" {
		set.Annotations[annotationPreviousImage] = s.previous
	}
	if s.rejected != "" {
		set.Annotations[annotationRejectedImage] = s.rejected
	}
	if s.hasSlot {
		set.Labels[LabelUpgrading] = "true"
	}
	return set
}

// HasNewDefaultImage reports whether a cluster follows the operator's default image, but doesn't have it yet.
func (o *Observed) HasNewDefaultImage(defaultImage string) bool {
	current := recordedImage(o).current
	return o.Cluster.Spec.Image.Reference == "" && current != "" && current != defaultImage
}

// planImage chooses the pod template's image. That is the wanted image, unless it lacks the store's feature
// level or must wait for a slot. A cluster that has never had a leader always gets the wanted image.
func planImage(o *Observed, plan Plan, defaultImage string) imagePlan {
	wanted := cmp.Or(o.Cluster.Spec.Image.Reference, defaultImage)
	state := recordedImage(o)
	if !plan.identity.bootstrapped {
		return imagePlan{state: imageState{current: wanted}}
	}
	// The StatefulSet was deleted, and the recorded state with it.
	if state.current == "" {
		return imagePlan{state: imageState{current: imageForNewStatefulSet(o, wanted)}}
	}
	// Forget a rejected image once the spec asks for another.
	if state.rejected != wanted {
		state.rejected = ""
	}
	level := storeLevel(o, plan)
	currentLacksLevel := updatedMemberLacksLevel(o, plan, level)
	healthy := plan.isUpdatedAndHealthy(o)

	if state.current == wanted {
		canRevert := state.previous != "" && state.previous != wanted
		if currentLacksLevel && canRevert {
			// The update in progress has turned out to be a downgrade: a member on the new image lacks the
			// level, and serves nothing. Revert the template, or every recreated pod would stop serving too.
			state.current = state.previous
			state.rejected = wanted
			return imagePlan{state: state, delay: downgradeHeld(wanted, state.current, level)}
		}
		return imagePlan{state: state.finishedIf(healthy)}
	}
	// An earlier attempt, or the image's tag, shows that the wanted image lacks the level.
	if state.rejected == wanted || tagLacksLevel(wanted, state.current, level) {
		return imagePlan{state: state.finishedIf(healthy), delay: downgradeHeld(wanted, state.current, level)}
	}

	// The image is to change. Only a healthy cluster gets a slot, so a change that may repair a bad update must
	// not wait for one.
	mayRepair := currentLacksLevel || mayRepairUpdate(o, state, wanted)
	needsSlot := o.UpgradeSlots.Limit > 0 && o.HasNewDefaultImage(defaultImage)
	if needsSlot && !state.hasSlot && !mayRepair {
		return awaitSlot(o, state, wanted, healthy)
	}
	state.previous = cmp.Or(state.previous, state.current)
	state.current = wanted
	return imagePlan{state: state}
}

// mayRepairUpdate reports whether a change to the wanted image may be the fix for an update that went wrong.
func mayRepairUpdate(o *Observed, state imageState, wanted string) bool {
	if state.previous != "" {
		return true // The last update hasn't finished.
	}
	// A recreated StatefulSet has no record of the previous image, so look at the pods too.
	rollsBack := anyPodHasImage(o, wanted)
	return rollsBack || allPodsFail(o)
}

// imageForNewStatefulSet returns the image with which to recreate a deleted StatefulSet. It keeps the image of
// the remaining pods, because the wanted image may still need a slot, or be a held downgrade. It returns the
// wanted image if a pod already has it, or no pod is left.
func imageForNewStatefulSet(o *Observed, wanted string) string {
	image := wanted
	for _, name := range sortedNames(o.Pods) {
		image = cmp.Or(podImage(o.Pods[name]), wanted)
		if matchesImage(image, wanted) {
			return wanted
		}
	}
	return image
}

// matchesImage reports whether a live image is the wanted one. An admission webhook may rewrite the
// registry and add a digest, so only the last part of the reference counts.
func matchesImage(live, wanted string) bool {
	last := func(reference string) string { return reference[strings.LastIndex(reference, "/")+1:] }
	unpinned, _, _ := strings.Cut(live, "@")
	return last(live) == last(wanted) || last(unpinned) == last(wanted)
}

// finishedIf returns the state after the update if done is set, and otherwise s.
func (s imageState) finishedIf(done bool) imageState {
	if done {
		s.previous, s.hasSlot = "", false
	}
	return s
}

// isUpdatedAndHealthy reports whether every member has the live template, votes, and is Ready and healthy.
func (p Plan) isUpdatedAndHealthy(o *Observed) bool {
	if !p.update.done || !p.membership.stable {
		return false
	}
	for ordinal := range p.identity.podCount {
		if !p.view.isReadyAndHealthy(o, resources.PodName(o.Cluster.Name, ordinal)) {
			return false
		}
	}
	return true
}

func anyPodHasImage(o *Observed, image string) bool {
	return slices.ContainsFunc(sortedNames(o.Pods), func(name string) bool { return podImage(o.Pods[name]) == image })
}

// allPodsFail reports whether every pod crash-loops or can't pull its image. Such a cluster serves
// nothing, and may never become healthy on its current image.
func allPodsFail(o *Observed) bool {
	for _, pod := range o.Pods {
		reason := podProblem(pod).Reason
		if reason != v1.ReasonCrashLooping && reason != v1.ReasonImagePullFailed {
			return false
		}
	}
	return len(o.Pods) > 0
}

// awaitSlot returns the plan of a cluster that keeps its image until it has a slot.
func awaitSlot(o *Observed, state imageState, wanted string, healthy bool) imagePlan {
	next := imagePlan{state: state}
	next.delay = explainf(v1.ReasonUpgradePending, "the members keep image %s, and take %s ", state.current, wanted)
	switch slots := o.UpgradeSlots; {
	case !healthy:
		next.delay.Message += "once all of them are healthy. To update them now, set spec.image.reference"
	case len(slots.Holders) >= slots.Limit:
		named := strings.Join(slots.Holders[:min(len(slots.Holders), holdersNamedMax)], ", ")
		next.delay.Message += fmt.Sprintf("after RaftCluster %s, because upgrade.maxConcurrent is %d", named, slots.Limit)
	default:
		next.delay.Message += "next"
		next.mayTakeSlot = true
	}
	return next
}

// takeUpgradeSlot adds the step that takes a slot, if nothing else is due or blocks a rolling update.
// The image changes in the next reconcile, so a cluster that loses the race for the slot changes nothing.
func (p Plan) takeUpgradeSlot(o *Observed) Plan {
	if !p.image.mayTakeSlot || p.Step != nil || p.Stalled {
		return p
	}
	if keysPresent(o).Status != metav1.ConditionTrue {
		return p // A missing encryption key would block the rolling update.
	}
	state := p.image.state
	state.hasSlot = true
	set := state.statefulSet(p.input)
	setAppliedHash(set)
	p.Settled = false
	return p.do(TakeUpgradeSlot{Set: set}, p.image.delay)
}

// withImage returns a cluster from which package resources builds pods with the given image.
// spec.image.reference would override that image, so if the field names another, withImage replaces it in a
// copy.
//
// While a cluster waits for its upgrade, the operator keeps only the old image, and builds the rest of the pod template
// from the current spec. Keeping the whole old template would also block the edit or the recovery that makes the
// cluster healthy enough to upgrade. So for an unchanged spec, a new version of the operator must build the same
// template and configuration as the old version, or the waiting members would restart.
func withImage(cluster *v1.RaftCluster, image string) *v1.RaftCluster {
	if reference := cluster.Spec.Image.Reference; reference == "" || reference == image {
		return cluster
	}
	cluster = cluster.DeepCopy()
	cluster.Spec.Image.Reference = image
	return cluster
}
