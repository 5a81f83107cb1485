package silence

import (
	"slices"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// The operator excludes a pod by a label, because a readiness gate would keep every new pod out while the operator
// is down.

// LeaderTimeout is how long pods stay excluded while no leader responds. It is long, so that
// a leader which is only slow doesn't put a broken member back.
const LeaderTimeout = 15 * time.Second

// Report is the latest knowledge of a cluster's leader.
type Report struct {
	// Members holds the leader's contact with each member, by name. It is nil without a leader.
	Members map[string]admin.Contact
	// SinceLeader is the time since a leader last responded, or else since the watcher was created.
	SinceLeader time.Duration
}

// Pod is the pod of one member.
type Pod struct {
	// Name is the name of the pod and of its member.
	Name string
	// Ready is the pod's Ready condition.
	Ready bool
	// Terminating is set once the pod is being deleted.
	Terminating bool
	// Leaving is set if a scale-in has taken the pod out of the Service.
	Leaving bool
	// Excluded is set if the pod is out of the Service because its member was silent.
	Excluded bool
}

// canServe reports whether the Service sends requests to the pod unless it is excluded.
func (p Pod) canServe() bool {
	return p.Ready && !p.Terminating && !p.Leaving
}

// Decide returns the sorted names of the pods to exclude from the Service, given all of a cluster's
// pods. A pod is excluded when its member is silent, and stays so until the leader hears from it.
// Excluded and leaving pods together are at most a minority, and never include the last Ready pod.
func Decide(report Report, pods []Pod) []string {
	if report.SinceLeader >= LeaderTimeout {
		return nil
	}
	// limit is the largest minority, such as 2 of 5 pods.
	limit := (len(pods) - 1) / 2
	var stillExcluded, newlySilent, unready []string
	for _, pod := range pods {
		contact := report.Members[pod.Name]
		// A contact may be neither heard nor silent, such as without a leader. The pod then stays in or out, as
		// it is.
		staysExcluded := pod.Excluded && contact != admin.ContactHeard
		switch {
		case pod.Terminating:
			// Kubernetes has already taken it out of the Service.
		case pod.Leaving:
			limit--
		case staysExcluded && pod.Ready:
			stillExcluded = append(stillExcluded, pod.Name)
		case staysExcluded:
			unready = append(unready, pod.Name)
		case pod.Ready && contact == admin.ContactSilent:
			newlySilent = append(newlySilent, pod.Name)
		}
	}
	slices.Sort(stillExcluded)
	slices.Sort(newlySilent)
	slices.Sort(unready)
	// Unready pods come last, so the limit drops them first. They get no requests anyway.
	excluded := slices.Concat(stillExcluded, newlySilent, unready)
	if len(excluded) > limit {
		excluded = excluded[:max(limit, 0)]
	}

	anotherServes := slices.ContainsFunc(pods, func(pod Pod) bool {
		return pod.canServe() && !slices.Contains(excluded, pod.Name)
	})
	if !anotherServes {
		return nil // A silent member may still serve local reads, and an empty Service serves none.
	}
	slices.Sort(excluded)
	return excluded
}
