package configset

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/pkg/access"
)

// The verdict covers resources of other Kubernetes namespaces, which the ConfigSet's team may have no right to read. So
// it shows only their states, and the names that the store's lists of channels and readers show too.

// hiddenMessage replaces the messages of another namespace's resource, which may name its workloads and pods.
const hiddenMessage = "It is in another namespace, and its condition Ready has the details. " +
	"An admin finds it with: kubectl get conclave -A"

// hiddenName replaces the name of another namespace's export that is no reader of its channel.
const hiddenName = "(name hidden)"

// visibleChannel returns what the verdict may show of a ConfigChannel. It may change its argument.
func (o *observed) visibleChannel(channel *v1.ConfigChannel) *v1.ConfigChannel {
	if channel.Namespace != o.set.Namespace {
		channel.Status.Conditions = withoutMessages(channel.Status.Conditions)
	}
	return channel
}

// visibleExport returns what the verdict may show of an export. ok is false if the export is in another namespace, and
// may lack the permission to read the keys. Otherwise any team could hold up the verdict.
func (o *observed) visibleExport(export *v1.ConfigExport) (_ v1.ConfigExport, ok bool) {
	if export.Namespace == o.set.Namespace {
		return *export, true
	}
	visible := export.DeepCopy()
	visible.Name = hiddenName
	if export.Status.Rollout != nil {
		visible.Name = export.Namespace + "/" + export.Name
	}
	visible.Spec.Restart = nil
	status := &visible.Status
	status.Conditions = withoutMessages(status.Conditions)
	status.SkippedTrial = false
	if status.Rollout != nil {
		status.Rollout.Failure = ""
	}
	if status.Delivery != nil && status.Delivery.Message != "" {
		status.Delivery.Message = "Some of its pods may still run old values."
	}
	switch configsync.ReadyReason(&status.SyncStatus) {
	case v1.ReasonForbidden, v1.ReasonNamespaceNotAllowed:
		return *visible, false
	case v1.ReasonSourceEmpty, v1.ReasonRenderFailed, v1.ReasonTooLarge: // The store has answered its read.
		return *visible, export.Spec.CopyOf == ""
	}
	return *visible, hasReadRelease(export) && !status.Unused
}

// isExcluded reports whether a channel's spec.reporters keeps an export of another namespace from deciding its
// rollouts. That export then can't decide the verdict either. One with status.rollout is known to count.
func (o *observed) isExcluded(export *v1.ConfigExport, channel *v1.ConfigChannel) bool {
	reporters := channel.Spec.Reporters
	isListed := export.Status.Rollout != nil || slices.Contains(reporters, access.ConfigExports+":"+export.Namespace)
	return export.Namespace != o.set.Namespace && len(reporters) > 0 && !isListed
}

// withoutMessages returns a copy of conditions whose messages only repeat their reasons.
func withoutMessages(conditions []metav1.Condition) (hidden []metav1.Condition) {
	for _, c := range conditions {
		c.Message = c.Reason + ". " + hiddenMessage
		hidden = append(hidden, c)
	}
	return hidden
}
