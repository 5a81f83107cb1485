package trialrule

import (
	"fmt"
	"regexp"
)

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

// NoVerdict is a sentence of a ConfigExport's Ready message. No status field has its cause, so the controller of
// ConfigSets parses the message.
type NoVerdict struct {
	// Workload is a kind and a name, such as "Deployment web".
	Workload string
	// Cause is a clause without a period, such as Paused.
	Cause string
}

// String returns the sentence.
func (n NoVerdict) String() string {
	return fmt.Sprintf("%s gives no verdict, because %s.", n.Workload, n.Cause)
}

var noVerdictSentence = regexp.MustCompile(`(\w+ \S+) gives no verdict, because ([^.]+)\.`)

// ParseNoVerdicts returns the sentences of a message that NoVerdict.String wrote, in their order.
func ParseNoVerdicts(message string) (found []NoVerdict) {
	for _, match := range noVerdictSentence.FindAllStringSubmatch(message, -1) {
		found = append(found, NoVerdict{Workload: match[1], Cause: match[2]})
	}
	return found
}
