package verdict

import (
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// An export records the outcome of its recent contents, so that a rollback to working values skips the bake, and a
// return to failed values must bake. status.delivery, called the record here, has three lists of digests, newest first:
//
//	Proven     The content was delivered, so pods have worked with it.
//	Unproven   The content was withdrawn, or its bake began and hasn't passed.
//	Withdrawn  The part of Unproven that was withdrawn.
//
// A digest can be in Proven and in Unproven, as when a password worked and then expired. Unproven wins until the
// content is delivered again.

// maxRemembered limits the length of each list.
const maxRemembered = 5

// Recorded returns a copy of an export's status.delivery. If that field is unset, it derives a record from the rest of
// the status.
func Recorded(status *v1.ConfigExportStatus) *v1.ExportDelivery {
	if status.Delivery != nil {
		return status.Delivery.DeepCopy()
	}
	// The export is new, or an operator up to 0.8.0 wrote its status.
	record := &v1.ExportDelivery{State: v1.DeliveryPending}
	mayRunCandidate := status.Rollout != nil && status.Rollout.SharedTime != nil
	switch {
	case status.Digest == "", mayRunCandidate, len(status.PendingRestarts) > 0:
		// The export has no content yet, or a change is in progress. Judge will look at the pods.
	case status.SkippedTrial && status.AwaitsRelease:
		// The content has just come with a pod template. The old operator promised no bake, so the pods only have to run.
		record.Bake = &v1.ExportBake{Digest: status.Digest, UntilReady: true}
	default:
		// The content counts as delivered, so that an upgrade of the operator reopens no finished deploy.
		record.Digest = status.Digest
		record.ReleaseDigest = status.Digest
		markProven(record)
	}
	return record
}

// Seed describes content that a deploy has written into a copy directly, without a trial.
type Seed struct {
	Digest string
	// PodsMayDiffer is set if a pod may have started before the copy had that content, or on an unknown copy.
	PodsMayDiffer bool
	// IsFirst is set if the export had no content before.
	IsFirst bool
	// FollowsDelivery is set if the workloads had other content before, and the ConfigSet was once Delivered.
	FollowsDelivery bool
	// HasOlderWorkload is set if a workload existed before the export.
	HasOlderWorkload bool
}

// RecordSeed records how the pods must prove a seed: not at all, by getting ready, or by working for a whole bake.
func RecordSeed(record *v1.ExportDelivery, seed Seed) {
	needsWholeBake := false
	switch {
	case isFirstInstall(record, seed):
		// A new application's pods may crash until their database runs, and that must not fail the install.
		record.Bake = nil
	case seed.IsFirst && !seed.FollowsDelivery, isProven(record, seed.Digest):
		record.Bake = &v1.ExportBake{Digest: seed.Digest, UntilReady: true}
	default:
		needsWholeBake = true
		record.Bake = &v1.ExportBake{Digest: seed.Digest}
		markUnproven(record, seed.Digest)
	}
	// record.Digest is the content that the pods were seen running. Clearing it makes Judge wait until all workloads
	// have replaced their pods. A whole bake needs that even for the same content, because the old pods' running time
	// must not count towards the bake.
	if needsWholeBake || seed.PodsMayDiffer || seed.Digest != record.Digest {
		record.Digest = ""
	}
}

// ResumeBake opens the bake again for content whose bake never ended. A rollout may make such content stable without
// any bake, as when it is a revert in an outage.
func ResumeBake(record *v1.ExportDelivery, digest string) {
	isBaking := record.Bake != nil && record.Bake.Digest == digest
	if !isBaking && slices.Contains(record.Unproven, digest) && !slices.Contains(record.Withdrawn, digest) {
		record.Bake = &v1.ExportBake{Digest: digest}
	}
}

// isFirstInstall reports whether a seed is for a new application, which has never worked.
func isFirstInstall(record *v1.ExportDelivery, seed Seed) bool {
	// The export itself may have proven nothing, as when its workloads had no replicas. Its ConfigSet then knows more.
	wasDelivered := len(record.Proven) > 0 || seed.FollowsDelivery
	// After a restore, the pods may run content that no release has. Such content works, but is never delivered.
	podsRanOtherContent := record.Digest != "" && record.Digest != seed.Digest && len(record.Awaited) == 0
	// An open bake shows that an earlier seed was no first install.
	isBaking := record.Bake != nil
	return !wasDelivered && !podsRanOtherContent && !isBaking && !seed.HasOlderWorkload
}

// RecordWithdrawal records that a candidate was rejected or withdrawn.
func RecordWithdrawal(record *v1.ExportDelivery, digest string) {
	record.Withdrawn = withNewest(record.Withdrawn, digest)
	markUnproven(record, digest)
}

// HasWorked reports whether some content was delivered to a copy, and isn't unproven.
func HasWorked(status *v1.ConfigExportStatus, digest string) bool {
	record := Recorded(status)
	// After an upgrade from 0.8.0, only status.previousDigest remembers earlier content.
	record.Proven = append(record.Proven, status.PreviousDigest)
	return isProven(record, digest)
}

func isProven(record *v1.ExportDelivery, digest string) bool {
	return slices.Contains(record.Proven, digest) && !slices.Contains(record.Unproven, digest)
}

// wasWithdrawn reports whether the current content was withdrawn, and hasn't been delivered since.
func wasWithdrawn(record *v1.ExportDelivery) bool {
	return slices.Contains(record.Withdrawn, record.Digest)
}

// markProven records that the current content works, and ends any bake.
func markProven(record *v1.ExportDelivery) {
	record.Bake = nil
	record.Proven = withNewest(record.Proven, record.Digest)
	record.Unproven = without(record.Unproven, record.Digest)
	record.Withdrawn = without(record.Withdrawn, record.Digest)
}

// markUnproven adds a digest to Unproven. If that pushes the oldest digest out, Withdrawn loses it too.
func markUnproven(record *v1.ExportDelivery, digest string) {
	record.Unproven = withNewest(record.Unproven, digest)
	isForgotten := func(withdrawn string) bool { return !slices.Contains(record.Unproven, withdrawn) }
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
