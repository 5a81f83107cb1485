package decision

import (
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// The store knows only a channel's previous release, but helm rollback often goes back further. So status.stableDigests
// remembers the content of the last few stable releases, and a return to one of them gets a short trial. The list holds
// digests of the content instead of release names, because the store may have pruned those releases.
//
// The list is a stack, with the current stable release on top. Suppose that it is A, B, C, and the keys return to A.
// Somebody has then reverted B and C, so they leave the list. Whenever the operator can't tell what happened to a
// release, it forgets the whole list, which only costs a whole bake.
//
// The operator also forgets the list if a person rolls out a release that differs from the keys, because it has no
// digest of that release. A digest covers a sensitive key's revision instead of its value, so no earlier digest matches
// once such a key has been written again.

// maxStableDigests is the limit of status.stableDigests.
const maxStableDigests = 5

// stableDigestsAfter returns the next status.stableDigests. r is the store's last rollout, and record is its next
// status.rollout.
func (o *Observed) stableDigestsAfter(r *store.Rollout, record *v1.ChannelRollout) []string {
	digests := slices.Clone(o.Status.StableDigests)
	if o.missedStableRelease(r) {
		digests = nil
	}
	isRecordedKeys := func(digest string) bool { return digest == record.Digest }
	switch {
	case r.State == store.RolloutRunning && r.Halted == "":
		return digests
	case record.Digest == "" || record.Overrides:
		return nil // The release's content is unknown.
	case r.State == store.RolloutCompleted:
		if i := slices.Index(digests, record.Digest); i >= 0 {
			return digests[:i+1]
		}
		digests = append(digests, record.Digest)
		return digests[max(0, len(digests)-maxStableDigests):]
	case r.State == store.RolloutUndone && o.stableHasChanged() && len(digests) > 0:
		// An undo removes the stable release. After a withdrawal, that isn't r's release.
		digests = digests[:len(digests)-1]
	}
	return slices.DeleteFunc(digests, isRecordedKeys)
}

// stableHasChanged reports whether the store has another stable release than status.rollout records.
func (o *Observed) stableHasChanged() bool {
	return o.Status.Rollout == nil || o.Status.Rollout.Stable != o.Channel.Stable
}

// missedStableRelease reports whether the stable release has changed in a way that the store's last rollout r
// doesn't explain, as when a person undid a release and started another while the operator was down.
func (o *Observed) missedStableRelease(r *store.Rollout) bool {
	switch {
	case !o.stableHasChanged():
		return false
	case r.State == store.RolloutCompleted:
		return o.Status.Rollout == nil || o.Status.Rollout.Stable != o.Channel.Previous
	}
	return r.State != store.RolloutUndone || !o.isInStatus(r)
}
