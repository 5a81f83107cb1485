package plan

import (
	"strings"

	"k8s.io/apimachinery/pkg/util/version"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/admin"
)

// currentVersion returns the oldest version that a member is known to run, or "" if none is known.
func currentVersion(members []v1.MemberStatus) string {
	oldest := ""
	for _, member := range members {
		if member.Version != "" && (oldest == "" || isOlder(member.Version, oldest)) {
			oldest = member.Version
		}
	}
	return oldest
}

// targetVersion returns the version that the pods with the current template report, because an image
// name doesn't reveal it. It is empty until the first of them answers. If they all stop answering,
// it keeps its last value.
func targetVersion(o *Observed, id identity) string {
	set := o.StatefulSet()
	if set == nil || set.Status.ObservedGeneration != set.Generation {
		return ""
	}
	outdated := map[string]bool{}
	for _, pod := range outdatedPods(o, id, set) {
		outdated[pod.Name] = true
	}
	newest := ""
	for _, name := range sortedNames(o.Reports) {
		status := o.Reports[name].Status
		if status != nil && !outdated[name] && status.Version != "" && (newest == "" || isOlder(newest, status.Version)) {
			newest = status.Version
		}
	}
	if newest == "" && len(outdated) < len(o.Pods) {
		return o.Cluster.Status.TargetVersion
	}
	return newest
}

// isNewerThan020 reports whether a member supports encryption and sign-in. It goes by the
// feature levels that the member knows, because a build may have any version text.
func isNewerThan020(member *admin.Status) bool {
	return member.Store != nil && member.Store.MaxFeatureLevel > 4
}

// isOlder compares semantic versions. Other strings count as older than any semantic version, and
// are compared alphabetically among themselves.
func isOlder(a, b string) bool {
	x, errX := version.ParseSemantic(a)
	y, errY := version.ParseSemantic(b)
	switch {
	case errX == nil && errY == nil && !x.EqualTo(y):
		return x.LessThan(y)
	case (errX == nil) != (errY == nil):
		return errX != nil
	}
	return strings.Compare(a, b) < 0
}
