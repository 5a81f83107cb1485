package plan

import (
	"strings"

	"k8s.io/apimachinery/pkg/util/version"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// This file recognizes an image that is too old for the store, so that planImage can hold it back. A member
// that lacks the store's feature level keeps running, but serves nothing.

// releaseLevels maps the minor version of each 0.x release to its highest feature level.
var releaseLevels = map[uint]uint64{1: 1, 2: 4, 3: 5, 4: 6, 5: 7, 6: 8, 7: 8, 8: 8, 9: 8, 10: 9, 11: 9, 12: 9, 13: 9}

// storeLevel returns the store's feature level, or 0 if it is unknown.
func storeLevel(o *Observed, plan Plan) uint64 {
	var level uint64
	if store := o.Cluster.Status.Store; store != nil {
		level = uint64(store.FeatureLevel)
	}
	if store := reportedStore(o, plan); store != nil {
		level = max(level, store.FeatureLevel)
	}
	return level
}

// tagLacksLevel reports whether the wanted image's tag names a release that lacks the store's feature level. The
// current image runs the store, so if its tag seems to lack the level too, the tags follow a custom numbering and
// prove nothing.
func tagLacksLevel(wanted, current string, level uint64) bool {
	return isReleaseBelow(wanted, level) && !isReleaseBelow(current, level)
}

// isReleaseBelow reports whether an image's tag is exactly the version of a release that lacks a level.
func isReleaseBelow(image string, level uint64) bool {
	image, _, _ = strings.Cut(image, "@")
	tag, err := version.ParseSemantic(image[strings.LastIndex(image, ":")+1:])
	if err != nil || tag.Major() != 0 || tag.PreRelease() != "" {
		return false
	}
	highest, known := releaseLevels[tag.Minor()]
	return known && highest < level
}

// updatedMemberLacksLevel reports whether a member with the live template says that it doesn't support
// a feature level.
func updatedMemberLacksLevel(o *Observed, plan Plan, level uint64) bool {
	set := o.StatefulSet()
	if set.Status.ObservedGeneration != set.Generation {
		return false // UpdateRevision may still be the previous template's.
	}
	for _, member := range runningMembers(o, plan) {
		pod := o.Pods[member.Name]
		updated := pod != nil && !hasOldTemplate(pod, set)
		if updated && member.Store != nil && member.Store.MaxFeatureLevel < level {
			return true
		}
	}
	return false
}

func downgradeHeld(wanted, current string, level uint64) explanation {
	return explainf(v1.ReasonDowngradeHeld,
		"image %s doesn't support the store's feature level %d, so the members keep %s. Set spec.image.reference to an image that supports the level",
		wanted, level, current)
}

// reportHeldDowngrade stalls a plan that has nothing else to do, if a downgrade is held.
func (p Plan) reportHeldDowngrade() Plan {
	if p.image.delay.Reason != v1.ReasonDowngradeHeld || !p.Settled {
		return p
	}
	p.Settled = false
	return p.stallAndPoll(p.image.delay, RequeueSettled)
}
