package trial

import (
	"cmp"
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// Group returns the sorted names of the exports that act as one with an export, its own included.
// They have spec.rollout and one channel, and shared workloads connect them. all are the exports of its namespace.
func Group(export *v1.ConfigExport, all []v1.ConfigExport) []string {
	members, names := []*v1.ConfigExport{export}, []string{export.Name}
	for next := 0; next < len(members); next++ {
		for i := range all {
			other := &all[i]
			if areLinked(members[next], other) && !slices.Contains(names, other.Name) {
				members = append(members, other)
				names = append(names, other.Name)
			}
		}
	}
	slices.Sort(names)
	return names
}

func areLinked(a, b *v1.ConfigExport) bool {
	if !triesChanges(a) || !triesChanges(b) || channelOf(a) != channelOf(b) {
		return false
	}
	return slices.ContainsFunc(a.Spec.Restart, func(w v1.Workload) bool { return slices.Contains(b.Spec.Restart, w) })
}

func triesChanges(export *v1.ConfigExport) bool {
	return export.Spec.Rollout != nil && export.Spec.ReconcilePolicy != v1.ReconcilePaused && export.DeletionTimestamp == nil
}

// channelID identifies a channel among all stores.
type channelID struct {
	clusterNamespace, cluster, namespace, name string
}

func channelOf(export *v1.ConfigExport) channelID {
	spec := &export.Spec
	return channelID{
		cmp.Or(spec.Cluster.Namespace, export.Namespace), spec.Cluster.Name,
		cmp.Or(spec.Source.Namespace, export.Namespace), spec.Source.Channel,
	}
}
