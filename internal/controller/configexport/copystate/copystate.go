package copystate

import (
	"cmp"
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// A user deploys a ConfigMap, the original. A ConfigSet writes its keys to the store, a channel releases them, and
// the pods read a copy. With spec.templateHash, each pod template has its own copy. The original may hold a change
// that was withdrawn, so a copy is written in only three cases:
//
//   - A deploy seeds it: the copy gets the original's content at once, without a trial (NeedsSeed).
//   - The channel changes it: the copy gets the stable release (unless AwaitsRelease), or a candidate that has
//     passed its trial (unless IgnoresCandidate).
//   - A user has deleted or edited it: the copy gets its recorded content back, and no pod restarts (IsDamaged).
//
// A paused export writes nothing. Content is compared by its hash, the digest.

// State is the state of the deployed pod template's copy.
type State int

const (
	// Absent means that the export has recorded no content for this template.
	Absent State = iota
	// Active means that the copy follows the channel, as far as AwaitsRelease and IgnoresCandidate allow.
	Active
	// Standby means that the workload names another template's copy, as in the middle of a deploy, or after
	// kubectl rollout undo. The channel then changes nothing. A missing workload neither begins nor ends this state.
	Standby
)

// Of decodes the state from an export's status.
func Of(export *v1.ConfigExport) State {
	status := &export.Status
	switch {
	case status.Digest == "" || status.TemplateHash != export.Spec.TemplateHash:
		return Absent
	case status.Standby:
		return Standby
	}
	return Active
}

// HasFirstContent reports whether the copy hasn't changed since it was seeded or adopted.
func HasFirstContent(status *v1.ConfigExportStatus) bool { return status.Changes == 1 }

// mayBeAhead reports whether the copy may be newer than the stable release. For a template's first content, that
// holds even after its release, because an undo or a restore can make an older release stable again.
func mayBeAhead(status *v1.ConfigExportStatus) bool {
	return status.AwaitsRelease || (status.TemplateHash != "" && HasFirstContent(status))
}

// HasUnreleasedTemplateSeed reports whether a template's copy has only had its seed, which no release has confirmed.
func HasUnreleasedTemplateSeed(status *v1.ConfigExportStatus) bool {
	return status.TemplateHash != "" && HasFirstContent(status) && status.AwaitsRelease
}

// Facts holds a reconcile's observations about a copy.
type Facts struct {
	Export *v1.ConfigExport
	// Copy, Original and Stable are the digests of the copy, the original and the stable release. Each is "" if that
	// content is missing or wasn't read. Empty is the digest of content without keys.
	Copy, Original, Stable, Empty string

	// HasNoRelease is set if the store has answered that the channel has no release.
	HasNoRelease bool
	StoreIsDown  bool
	RolloutRuns  bool
	// WasUndone is set if the channel's last rollout was undone.
	WasUndone bool
	// HasNewSource is set if the export is new, or its source was edited.
	HasNewSource bool

	// IsUsed is set if a workload's pod template refers to the copy.
	IsUsed bool
	// MayBeEmpty is set if pods that read the original would also start without keys.
	MayBeEmpty bool
	// PodsAreKnown is set if the operator may list the pods.
	PodsAreKnown bool
	// HasOlderPods is set if a running pod has used the copy since before the export was deployed.
	HasOlderPods bool
	// IsUpdating is set while a workload doesn't run its current template yet.
	IsUpdating bool
	// MayRunCandidate is set if the workloads got a candidate that is neither stable nor rolled back.
	MayRunCandidate bool

	// IsOwnSeed is set if this export has seeded the copy, even if it then failed to write its status.
	IsOwnSeed bool
	// IsLeftover is set if an export of this name wrote the copy.
	IsLeftover bool
	// HasOwner is set if the copy has an owner reference, and HasWorkloadOwner if one names a workload.
	HasOwner, HasWorkloadOwner bool
}

// NeedsSeed reports whether the copy gets the original's content now.
func (f *Facts) NeedsSeed() bool {
	switch Of(f.Export) {
	case Absent:
		return f.needsFirstSeed()
	case Standby:
		// A deploy has brought the template back, together with other content. A second kubectl rollout undo looks the
		// same, and must not bring in a withdrawn change.
		status := &f.Export.Status
		wasWithdrawn := status.Delivery != nil && slices.Contains(status.Delivery.Withdrawn, f.Original)
		return f.IsUsed && f.Original != "" && f.Original != status.Digest && !wasWithdrawn
	default:
		return false
	}
}

// needsFirstSeed is NeedsSeed in the state Absent. The first matching case wins.
func (f *Facts) needsFirstSeed() bool {
	releaseLacksKeys := f.HasNoRelease || f.Stable == f.Empty
	switch {
	case f.Adopts():
		return f.Copy == "" && releaseLacksKeys // Nothing else can fill the missing copy.
	case f.hasNewTemplate(), f.Copy == "", f.IsOwnSeed:
		return true
	case !f.IsLeftover, !f.PodsAreKnown:
		return false
	case f.StoreIsDown:
		return f.HasWorkloadOwner // Any other copy may come from a backup, and so be better than the original.
	case f.HasWorkloadOwner && f.hasUnknownContent():
		return true // It may be a candidate that a rename abandoned, and a rollback must not return to that.
	}
	// A copy outlives its export, and may be months old at the next installation. The channel may release the
	// original's keys just before this reconcile or just after it, and both orders must seed the copy.
	return releaseLacksKeys || (f.stableEqualsOriginal() && f.Copy != f.Stable)
}

// Adopts reports whether a new export keeps the copy that it finds, because it was re-created or restored rather than
// deployed. Other content then needs a trial, even if it is the channel's first release.
func (f *Facts) Adopts() bool {
	status := &f.Export.Status
	switch {
	case status.Digest != "", f.IsOwnSeed:
		return false
	case status.AdoptsCopy:
		return !f.hasNewTemplate()
	}
	// Backup tools restore objects without their owner references.
	isRestored := f.Export.Spec.Retention.OwnedByWorkloads && f.IsLeftover && !f.HasOwner
	return f.HasOlderPods || isRestored
}

// HasAbandonedCandidate reports whether a new export finds content in its copy that neither a deploy nor the channel
// explains, although the channel has kept an earlier release. Its predecessor was then deleted during an update, as by
// a rename that was reversed. A release that comes after the adoption may be an untried first release.
func (f *Facts) HasAbandonedCandidate() bool {
	hasEarlierRelease := !f.Export.Status.AdoptsCopy && f.Stable != f.Empty && !f.stableEqualsOriginal()
	return f.Adopts() && f.HasWorkloadOwner && f.hasUnknownContent() && hasEarlierRelease
}

// AwaitsRelease reports whether the copy keeps its content instead of taking the stable release, which is older than
// the copy, or lacks the original's keys. The first matching case wins.
func (f *Facts) AwaitsRelease() bool {
	status := &f.Export.Status
	isUnreleased := status.AwaitsRelease || f.HasNewSource
	switch {
	case f.Stable == "":
		return isUnreleased
	case f.Stable == cmp.Or(status.Digest, f.Copy):
		// A running rollout may be older than the seed. And the seed counts as released only once the pods run it.
		awaitsPods := status.SkippedTrial && f.IsUpdating
		return HasUnreleasedTemplateSeed(status) && (f.RolloutRuns || awaitsPods)
	case f.Stable != f.Empty:
		return mayBeAhead(status) && !f.stableEqualsOriginal()
	case f.MayBeEmpty:
		return false
	case isUnreleased, f.Original == "":
		return true // The release is empty because the original was added later, or was deleted.
	}
	// No pod may have tried this empty release. It counts only as the rollback of the copy's first keys.
	isRollback := status.PreviousDigest == f.Empty && (f.MayRunCandidate || f.WasUndone)
	return !isRollback
}

// IgnoresCandidate reports whether the running rollout, whose content has the given digest, leaves the copy alone.
func (f *Facts) IgnoresCandidate(digest string) bool {
	status := &f.Export.Status
	if digest == f.Empty && !f.MayBeEmpty && status.Digest != f.Empty {
		return true // The original was deleted, but pods may still need its keys.
	}
	// A template may come during an earlier change's rollout. A candidate is known to be newer than the seed if it
	// equals the original, or did so when its trial began.
	isOnTrial := status.Rollout != nil && status.Rollout.Digest == digest
	isNewer := digest == cmp.Or(f.Original, f.Empty) || isOnTrial
	return status.TemplateHash != "" && f.AwaitsRelease() && !isNewer
}

// IsDamaged reports whether the copy lacks its recorded content. The repair takes that content from any source with
// the recorded digest. If none has it, the next release or deploy fills the copy.
func (f *Facts) IsDamaged() bool {
	return Of(f.Export) != Absent && f.Copy != f.Export.Status.Digest
}

// hasUnknownContent reports whether the copy is known to differ from both the original and the stable release.
func (f *Facts) hasUnknownContent() bool {
	return f.Original != "" && f.Stable != "" && f.Copy != f.Original && f.Copy != f.Stable
}

func (f *Facts) hasNewTemplate() bool {
	return f.Export.Spec.TemplateHash != f.Export.Status.TemplateHash
}

func (f *Facts) stableEqualsOriginal() bool { return f.Stable != "" && f.Stable == f.Original }
