package configset

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/pkg/access"
)

// The verdict covers resources of other Kubernetes namespaces, which the ConfigSet's team may have no right to read. So
// it shows only their states, and the names that the store's lists of channels and readers show too.

// hiddenMessage replaces the messages of another namespace's resource, which may name its workloads and pods.
const hiddenMessage = "It is in another namespace, and its condition Ready has the details. "

// adminHint ends each message about another namespace's resource.
const adminHint = "An admin finds it with: kubectl get conclave -A"

// passiveExportWarning stands for the exports that dropFailingPassiveExports has removed.
const passiveExportWarning = "A ConfigExport of another namespace hasn't delivered the keys, " +
	"so its pods may still run old values. " + adminHint

// hiddenName replaces the name of another namespace's export that is no reader of its channel.
const hiddenName = "(name hidden)"

// visibleChannel returns what the verdict may show of a ConfigChannel. It may change its argument.
func (o *observed) visibleChannel(channel *v1.ConfigChannel) *v1.ConfigChannel {
	if channel.Namespace != o.set.Namespace {
		channel.Status.Conditions = withoutMessages(channel.Status.Conditions, "")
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
	remedy := fmt.Sprintf("If it shouldn't decide your deploys, "+
		"list only the other readers in spec.reporters of ConfigChannel %s, such as %s:%s. ",
		export.Spec.Source.Channel, access.ConfigExports, o.set.Namespace)
	status.Conditions = withoutMessages(status.Conditions, remedy)
	status.SkippedTrial = false
	if status.Rollout != nil {
		status.Rollout.Failure = ""
	}
	if status.Delivery != nil && status.Delivery.Message != "" {
		status.Delivery.Message = "Some of its pods may still run old values."
	}
	if status.Delivery != nil && status.Delivery.State == v1.DeliveryFailed { // The verdict then doesn't quote Ready.
		status.Delivery.Message = "Its pods fail. " + hiddenMessage + remedy + adminHint
	}
	switch configsync.ReadyReason(&status.SyncStatus) {
	case v1.ReasonForbidden, v1.ReasonNamespaceNotAllowed:
		return *visible, false
	case v1.ReasonSourceEmpty, v1.ReasonRenderFailed, v1.ReasonTooLarge: // The store has answered its read.
		return *visible, export.Spec.CopyOf == ""
	}
	return *visible, hasReadRelease(export) && !status.Unused
}

// isPassive reports whether an export of another namespace only reads a channel: it doesn't report to the rollouts,
// and the channel's spec.reporters doesn't list its namespace.
func (o *observed) isPassive(export *v1.ConfigExport, channel *v1.ConfigChannel) bool {
	isListed := slices.Contains(channel.Spec.Reporters, access.ConfigExports+":"+export.Namespace)
	return export.Namespace != o.set.Namespace && export.Status.Rollout == nil && !isListed
}

// isExcluded reports whether a channel's spec.reporters keeps an export of another namespace from deciding its
// rollouts. That export then can't decide the verdict either.
func (o *observed) isExcluded(export *v1.ConfigExport, channel *v1.ConfigChannel) bool {
	return len(channel.Spec.Reporters) > 0 && o.isPassive(export, channel)
}

// dropFailingPassiveExports replaces the passive exports that fail with a warning. The verdict waits for a passive
// export that works, so that nobody revokes a password that its pods still use. But the ConfigSet's team can neither
// see nor repair a failing one, and no trial shows whether the change is the cause. A passive export reopens no verdict
// either, or the verdict would flap with each restart of a crashing pod.
func (o *observed) dropFailingPassiveExports(d *delivery) {
	// With the reason Baking, deploy tools go on, but the verdict may still be open.
	last := meta.FindStatusCondition(o.set.Status.Conditions, v1.ConditionStalled)
	isClosed := d.wasDelivered && last != nil && last.Reason == v1.ReasonDelivered
	d.exports = slices.DeleteFunc(d.exports, func(export v1.ConfigExport) bool {
		if d.channel == nil || !o.isPassive(&export, d.channel) {
			return false
		}
		reason, _ := d.resultOf(&export)
		isDropped := d.hasFailed(&export) || (isClosed && reason != v1.ReasonDelivered)
		d.hasDroppedExport = d.hasDroppedExport || isDropped
		return isDropped
	})
}

// exportFailures are the Ready reasons of an export that has the content, but can't bring it to the pods.
var exportFailures = []string{
	v1.ReasonConfigMapRefused, v1.ReasonSecretRefused, v1.ReasonRestartFailed, v1.ReasonCandidateBlocked,
}

// hasFailed reports whether an export has a mistake, or fails on the stable release. A failure on an earlier release
// doesn't count, because this release may be the fix.
func (d delivery) hasFailed(export *v1.ConfigExport) bool {
	record := export.Status.Delivery
	isOnStable := hasCurrentStatus(export) && record != nil && record.Release == d.channel.Status.Stable
	isBlocked := slices.Contains(exportFailures, configsync.ReadyReason(&export.Status.SyncStatus))
	return mistakeOf(export).Reason != "" || (isOnStable && (record.State == v1.DeliveryFailed || isBlocked))
}

// withoutMessages returns a copy of conditions whose messages have only their reasons and a remedy, which may be "".
func withoutMessages(conditions []metav1.Condition, remedy string) (hidden []metav1.Condition) {
	for _, c := range conditions {
		c.Message = c.Reason + ". " + hiddenMessage + remedy + adminHint
		hidden = append(hidden, c)
	}
	return hidden
}
