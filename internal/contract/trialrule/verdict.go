package trialrule

// A workload whose pods Kubernetes doesn't replace by itself can't test a change, so it gives no verdict.

// The causes of a manual update. Each is the clause that follows "because".
const (
	Paused    = "it is paused"
	OnDelete  = "its strategy is OnDelete"
	Partition = "its update has a partition"
)

// Update holds the fields of a workload that say how its pods are replaced.
type Update struct {
	IsPaused bool
	// Strategy and Partition come from the spec.updateStrategy of a StatefulSet or a DaemonSet.
	Strategy  string
	Partition int
}

// WhyUpdateIsManual says why Kubernetes won't replace all pods after a change of the template, or returns "".
func WhyUpdateIsManual(u Update) string {
	switch {
	case u.IsPaused:
		return Paused
	case u.Strategy == "OnDelete":
		return OnDelete
	case u.Partition > 0:
		return Partition
	}
	return ""
}
