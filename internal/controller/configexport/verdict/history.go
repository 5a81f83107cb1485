package verdict

import (
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// maxRemembered limits the proven digests of an export, and its unproven digests.
const maxRemembered = 5

// Recorded returns a copy of an export's status.delivery. Versions up to 0.8.0 wrote none. Their content counts as
// delivered if nothing was in progress, so that an upgrade of the operator reopens no finished deploy.
func Recorded(status *v1.ConfigExportStatus) *v1.ExportDelivery {
	if status.Delivery != nil {
		return status.Delivery.DeepCopy()
	}
	record := &v1.ExportDelivery{State: v1.DeliveryPending}
	mayRunCandidate := status.Rollout != nil && status.Rollout.SharedTime != nil
	switch {
	case status.Digest == "", mayRunCandidate, len(status.PendingRestarts) > 0:
	case status.SkippedTrial && status.AwaitsRelease:
		record.Bake = &v1.ExportBake{Digest: status.Digest, UntilReady: true}
	default:
		record.Digest = status.Digest
		record.ReleaseDigest = status.Digest
		markProven(record)
	}
	return record
}

// Seed describes content that a deploy has put into a copy, without a trial.
type Seed struct {
	Digest string
	// PodsMayDiffer is set if a pod may have started before the copy had that content, or on an unknown copy.
	PodsMayDiffer bool
	// IsFirst is set if the export had no content before.
	IsFirst bool
	// FollowsDelivery is set if the export had other content before, and its ConfigSet was once Delivered. The export
	// itself may have proven nothing, as when its workloads had no replicas.
	FollowsDelivery bool
	// HasOlderWorkload is set if a workload existed before the export.
	HasOlderWorkload bool
}

// RecordSeed begins the bake of a seed. Proven content and an export's first content are watched only until the pods
// run. A new workload isn't watched before its first delivery, because its pods may crash until their database runs.
func RecordSeed(record *v1.ExportDelivery, seed Seed) {
	// A restored workload is as new as its export, and may run content that no release has, which is never proven.
	podsRanOtherContent := record.Digest != "" && record.Digest != seed.Digest && len(record.Awaited) == 0
	isInstalled := len(record.Proven) > 0 || seed.FollowsDelivery || podsRanOtherContent
	isWatched := isInstalled || record.Bake != nil || seed.HasOlderWorkload
	if seed.PodsMayDiffer || seed.Digest != record.Digest {
		record.Digest = "" // Judge then asks all workloads again.
	}
	// Content that once worked may have been withdrawn since, as when its password has expired.
	isProven := slices.Contains(record.Proven, seed.Digest) && !slices.Contains(record.Unproven, seed.Digest)
	switch {
	case !isWatched:
		record.Bake = nil
	case seed.IsFirst, isProven:
		record.Bake = &v1.ExportBake{Digest: seed.Digest, UntilReady: true}
	default:
		record.Digest = "" // The bake watches the new template's pods, so its time must not run before they do.
		record.Bake = &v1.ExportBake{Digest: seed.Digest}
		setUnproven(record, withNewest(record.Unproven, seed.Digest))
	}
}

// RecordWithdrawal remembers the digest of a candidate that was rejected or withdrawn.
func RecordWithdrawal(record *v1.ExportDelivery, digest string) {
	record.Withdrawn = withNewest(record.Withdrawn, digest)
	setUnproven(record, withNewest(record.Unproven, digest))
}

// HasWorked reports whether a copy has had some content, which neither was withdrawn nor missed its bake.
func HasWorked(status *v1.ConfigExportStatus, digest string) bool {
	record := Recorded(status)
	// After an upgrade from 0.8.0, only status.previousDigest remembers earlier content.
	hasHadContent := slices.Contains(record.Proven, digest) || digest == status.PreviousDigest
	return hasHadContent && !slices.Contains(record.Unproven, digest)
}

func wasWithdrawn(record *v1.ExportDelivery) bool {
	return slices.Contains(record.Withdrawn, record.Digest)
}

// markProven remembers that the current content works, and ends any bake.
func markProven(record *v1.ExportDelivery) {
	record.Bake = nil
	record.Proven = withNewest(record.Proven, record.Digest)
	setUnproven(record, without(record.Unproven, record.Digest))
}

// setUnproven replaces the unproven digests, and forgets the withdrawals of all other digests.
func setUnproven(record *v1.ExportDelivery, digests []string) {
	record.Unproven = digests
	isForgotten := func(digest string) bool { return !slices.Contains(digests, digest) }
	record.Withdrawn = slices.DeleteFunc(record.Withdrawn, isForgotten)
}

// withNewest returns up to maxRemembered digests, beginning with newest.
func withNewest(digests []string, newest string) []string {
	all := append([]string{newest}, without(digests, newest)...)
	return all[:min(len(all), maxRemembered)]
}

func without(digests []string, unwanted string) []string {
	return slices.DeleteFunc(slices.Clone(digests), func(digest string) bool { return digest == unwanted })
}
