package configchannel

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// channelStalledBy returns the name of the ConfigChannel that mirrors a ConfigSet's condition Stalled, or "".
func channelStalledBy(object client.Object) string {
	set, ok := object.(*v1.ConfigSet)
	if !ok || !set.Spec.StallChannel {
		return ""
	}
	return set.Spec.WaitFor
}

// conditionsWithStalled returns a channel's conditions. It adds Stalled while a ConfigSet that waits for the
// channel is stalled and has spec.stallChannel, and removes it otherwise.
//
// Helm 4 waits until each resource is either ready or stalled, and a channel isn't ready after a withdrawn
// rollout. Without Stalled, Helm would wait until its timeout.
func conditionsWithStalled(channel *v1.ConfigChannel, sets []v1.ConfigSet) []metav1.Condition {
	var first *v1.ConfigSet // The cache's order varies, so the lowest name wins.
	for i := range sets {
		set := &sets[i]
		isCurrent := set.Status.ObservedGeneration == set.Generation
		isStalled := isCurrent && meta.IsStatusConditionTrue(set.Status.Conditions, v1.ConditionStalled)
		if !isStalled || channelStalledBy(set) != channel.Name {
			continue
		}
		if first == nil || set.Name < first.Name {
			first = set
		}
	}
	conditions := slices.Clone(channel.Status.Conditions)
	if first == nil {
		meta.RemoveStatusCondition(&conditions, v1.ConditionStalled)
		return conditions
	}
	meta.SetStatusCondition(&conditions, metav1.Condition{
		Type:               v1.ConditionStalled,
		Status:             metav1.ConditionTrue,
		Reason:             meta.FindStatusCondition(first.Status.Conditions, v1.ConditionStalled).Reason,
		Message:            "ConfigSet " + first.Name + " is stalled, and its conditions say why.",
		ObservedGeneration: channel.Generation,
	})
	return conditions
}
