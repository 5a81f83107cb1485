package configset

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/internal/controller/retry"
	"github.com/conclave-dev/conclave/internal/trialrule"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// A ConfigSet with spec.waitFor reports when its keys have reached the pods. The channel's status alone can't
// tell that, so this file also reads the ConfigExports that deliver the keys and test them on pods. With
// spec.copyOf, an export writes a copy of a ConfigMap (the original) from the ConfigSet's spec.dataFrom.
//
// A release is a fixed copy of the keys, and the stable release is the one that the channel serves outside a
// rollout. In an export's status, Digest is empty until the export has content, and AwaitsRelease means that the
// stable release doesn't have the copy's keys yet.

// unreadReasons are the Ready reasons of an export that hasn't read its channel's stable release.
var unreadReasons = []string{v1.ReasonSourceEmpty, v1.ReasonStoreRefused, v1.ReasonStoreUnavailable}

// failedWriteReasons are the Ready reasons of an export that can't write its copy or its workload.
var failedWriteReasons = []string{v1.ReasonConfigMapRefused, v1.ReasonConfigMapTaken, v1.ReasonRestartFailed}

// listExports returns the namespace's exports that read the ConfigSet's keys through a channel and test them on
// pods, sorted by name. They share memory with the cache, so they are read-only.
func (o *observed) listExports(ctx context.Context, cache client.Reader, channel string) ([]v1.ConfigExport, error) {
	var all v1.ConfigExportList
	if err := cache.List(ctx, &all, client.InNamespace(o.set.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return nil, err
	}
	exports := slices.DeleteFunc(all.Items, func(export v1.ConfigExport) bool {
		return !o.isTestedBy(&export, channel) || o.isObsolete(&export)
	})
	slices.SortFunc(exports, func(a, b v1.ConfigExport) int { return strings.Compare(a.Name, b.Name) })
	return exports, nil
}

// isTestedBy reports whether an export has an active spec.rollout, and reads the ConfigSet's keys through a
// channel.
func (o *observed) isTestedBy(export *v1.ConfigExport, channel string) bool {
	spec := &export.Spec
	isActive := spec.Rollout != nil && spec.ReconcilePolicy != v1.ReconcilePaused && export.DeletionTimestamp == nil
	readsChannel := spec.Source.Channel == channel && sharesStore(o.set, export, spec.Cluster, spec.Source.Namespace)
	if !isActive || !readsChannel {
		return false
	}
	// Match the original by name, because an empty or missing ConfigMap declares no key.
	isOriginal := func(source v1.DataSource) bool { return source.ConfigMapName == spec.CopyOf }
	if slices.ContainsFunc(o.set.Spec.DataFrom, isOriginal) {
		return true
	}
	return o.declaresKeyOf(export)
}

// declaresKeyOf reports whether the ConfigSet declares a key under one of the prefixes that an export reads.
func (o *observed) declaresKeyOf(export *v1.ConfigExport) bool {
	spec := &export.Spec
	for key := range o.declared {
		hasKey := func(layer string) bool { return strings.HasPrefix(key, layer) }
		if hasKey(spec.Source.Prefix) || slices.ContainsFunc(spec.Source.Overlays, hasKey) {
			return true
		}
	}
	return false
}

// isObsolete reports whether an export waits for keys that the ConfigSet doesn't declare, as when its original
// has been dropped. The ConfigSet will never supply those keys, so it must not wait for that export.
func (o *observed) isObsolete(export *v1.ConfigExport) bool {
	hasNoRelease := export.Status.AwaitsRelease || export.Status.Digest == ""
	podsLackCopy := failsToSwitch(export) && !export.Status.Unused // Pods need even an empty original's copy.
	return hasNoRelease && !o.declaresKeyOf(export) && !podsLackCopy
}

// failsToSwitch reports whether an export can't switch to the copy of the deployed pod template, as when a quota
// refuses that copy. Apart from Ready, the export's status then still describes the previous deploy.
func failsToSwitch(export *v1.ConfigExport) bool {
	status := &export.Status
	ready := meta.FindStatusCondition(status.Conditions, v1.ConditionReady)
	writeFails := ready != nil && slices.Contains(failedWriteReasons, ready.Reason)
	hasNewTemplate := export.Spec.TemplateHash != status.TemplateHash
	// If the template of an undone deploy returns, its copy counts as unused until the switch.
	templateMayHaveReturned := export.Spec.TemplateHash != "" && status.Unused
	return writeFails && (hasNewTemplate || templateMayHaveReturned)
}

// switchBlocker quotes the first export that fails to switch, or returns the zero value.
func (d delivery) switchBlocker() configsync.ConditionReason {
	for i := range d.exports {
		export := &d.exports[i]
		if failsToSwitch(export) {
			ready := meta.FindStatusCondition(export.Status.Conditions, v1.ConditionReady)
			return configsync.Reasonf(v1.ReasonDelivering, "ConfigExport %s: %s", export.Name, ready.Message)
		}
	}
	return configsync.ConditionReason{}
}

// maxUnusedCopies is the limit of status.unusedCopies.
const maxUnusedCopies = 32

// unusedCopies returns the exports' names if no workload refers to any of their copies, which means that no
// rollout protects the pods. It returns nil if one copy is in use, or if one status is outdated.
func (d delivery) unusedCopies() (names []string) {
	for i := range d.exports {
		export := &d.exports[i]
		isOutdated := export.Status.ObservedGeneration != export.Generation || failsToSwitch(export)
		if !export.Status.Unused || isOutdated {
			return nil
		}
		names = append(names, export.Name)
	}
	return names[:min(len(names), maxUnusedCopies)]
}

// exportBlocker says why keys that are in the stable release haven't reached an export's pods, or returns the
// zero value. Content can be stable without a rollout having tested it: a channel's first release is, and so is
// the new source of an edited export. The export then withholds the content (status.Untried) and tests it by
// itself. A final rejection takes precedence over exports that are still waiting. If nothing blocks the keys,
// but they have skipped a trial, the result is Delivered with a warning.
func (d delivery) exportBlocker() configsync.ConditionReason {
	var blocker configsync.ConditionReason
	for i := range d.exports {
		export := &d.exports[i]
		status := &export.Status
		ready := meta.FindStatusCondition(status.Conditions, v1.ConditionReady)
		switch {
		case ready == nil || status.ObservedGeneration != export.Generation:
			blocker = configsync.Reasonf(v1.ReasonDelivering, "ConfigExport %s hasn't read the keys yet.", export.Name)
		case export.Spec.TemplateHash != "" && status.Unused:
			// The workload has another template, so the export delivers nothing.
		case ready.Reason == v1.ReasonContentRejected && isFinalRejection(status.Rollout, d.channel.Status.Stable):
			return configsync.Reasonf(v1.ReasonContentRejected, "ConfigExport %s: %s", export.Name, ready.Message)
		case status.SkippedTrial && status.AwaitsRelease && ready.Reason == v1.ReasonWorkloadFailing:
			return configsync.Reasonf(v1.ReasonContentRejected,
				"The change went out untried with a new pod template, and the pods fail. Roll the deploy back. ConfigExport %s: %s",
				export.Name, ready.Message)
		case status.Untried != nil, status.AwaitsRelease, status.Digest == "",
			slices.Contains(unreadReasons, ready.Reason):
			blocker = configsync.Reasonf(v1.ReasonDelivering, "ConfigExport %s: %s", export.Name, ready.Message)
		}
	}
	return cmp.Or(d.switchBlocker(), blocker, d.deliveredUntried())
}

// deliveredUntried returns the verdict Delivered with a warning for each trial that the keys have skipped. It returns
// the zero value if they have skipped none.
func (d delivery) deliveredUntried() configsync.ConditionReason {
	delivered := deliveredBy(d.channel.Name)
	sentences := []string{delivered.Message}
	if d.channel.Status.UntriedBy != "" {
		sentences = append(sentences,
			fmt.Sprintf("Channel %s passed the change untried, because its workloads had no replicas.", d.channel.Status.UntriedBy))
	}
	for i := range d.exports {
		export := &d.exports[i]
		warning := configsync.SkippedTrialWarning(export)
		if export.Status.SkippedTrial && !slices.Contains(sentences, warning) {
			sentences = append(sentences, warning)
		}
	}
	if len(sentences) == 1 {
		return configsync.ConditionReason{}
	}
	return configsync.Reasonf(delivered.Reason, "%s", strings.Join(sentences, " Warning: "))
}

// isFinalRejection reports whether a deploy tool should give up on a release that an export tests by itself
// (r.OwnTrial). It should once the first retry has failed too, or if no retry is scheduled.
func isFinalRejection(r *v1.ExportRolloutStatus, release string) bool {
	if r == nil || r.OwnTrial == nil || r.OwnTrial.Release != release {
		return false
	}
	attempt := r.OwnTrial
	if attempt.RejectedTime == nil {
		// The attempt hasn't failed so far. But if it is the second retry or a later one, the first retry has.
		return attempt.Retries > 1
	}
	// Only a transient cause gets a scheduled retry, because the content may not be at fault.
	return attempt.Retries > 0 || !retry.IsTransient(store.WithdrawalCause(attempt.Cause))
}

// failedPodMessage says what a withdrawal means for the pods, or returns "".
func (d delivery) failedPodMessage() string {
	isAhead := func(export v1.ConfigExport) bool { return export.Status.TemplateAhead }
	if slices.ContainsFunc(d.exports, isAhead) {
		return strings.TrimSpace(configsync.TemplateAheadWarning + " " + d.rejectionMessage())
	}
	for i := range d.exports {
		export := &d.exports[i]
		keepsSeed := export.Spec.TemplateHash != "" && export.Status.AwaitsRelease && !export.Status.Unused
		if keepsSeed {
			return strings.TrimSpace(keptSeedWarning(export) + " " + d.rejectionMessage())
		}
	}
	return d.rejectionMessage()
}

// keptSeedWarning says that a withdrawal or an undo doesn't reach the copy of a pod template.
func keptSeedWarning(export *v1.ConfigExport) string {
	return fmt.Sprintf("Warning: the pods of ConfigExport %s keep the configuration that came with their template. "+
		"To take it back, roll the whole deploy back, as with helm rollback.", export.Name)
}

// rejectionMessage returns the Ready message of an export that rejected the release of the channel's last
// rollout, or "". The channel's own message names only the export, whereas this one names the failed pod and the
// command for its log. The text before the failure is cut off.
func (d delivery) rejectionMessage() string {
	for i := range d.exports {
		r := d.exports[i].Status.Rollout
		ready := meta.FindStatusCondition(d.exports[i].Status.Conditions, v1.ConditionReady)
		hasRejected := ready != nil && r != nil && r.Failure != ""
		if hasRejected && r.Release == d.channel.Status.Rollout.Release {
			causeStart := max(strings.Index(ready.Message, r.Failure), 0)
			return fmt.Sprintf("ConfigExport %s: %s", d.exports[i].Name, ready.Message[causeStart:])
		}
	}
	return ""
}

// manualUpdateRemedies has the remedy for each result of trialrule.WhyUpdateIsManual.
var manualUpdateRemedies = map[string]string{
	trialrule.Paused:    "resume it",
	trialrule.OnDelete:  "set its strategy to RollingUpdate",
	trialrule.Partition: "remove the partition",
}

// manualUpdateMessage names the first workload that can't test the running rollout because it gets no rolling
// updates, or returns "". The channel's own message says only that a reader is missing, and suggests promoting.
func (d delivery) manualUpdateMessage() string {
	r := d.channel.Status.Rollout
	if r == nil || r.State != string(store.RolloutRunning) {
		return ""
	}
	for i := range d.exports {
		ready := meta.FindStatusCondition(d.exports[i].Status.Conditions, v1.ConditionReady)
		if ready == nil {
			continue
		}
		for _, note := range trialrule.ParseNoVerdicts(ready.Message) {
			if remedy, ok := manualUpdateRemedies[note.Cause]; ok {
				return fmt.Sprintf("%s tests no change, because %s. If the rollout waits for that workload, %s; "+
					"promoting would deliver the change untested.", note.Workload, note.Cause, remedy)
			}
		}
	}
	return ""
}
