package trialrule

import (
	"fmt"
	"regexp"
)

// StuckPod is a note in a ConfigExport's Ready message. It names the pod that blocks a StatefulSet's update. No status
// field has that pod, so the controller of ConfigSets parses the message.
type StuckPod struct {
	// Workload is a kind and a name, such as "StatefulSet web".
	Workload        string
	Namespace, Name string
	// NewPodIsUnready is set if a pod of the current template is unready too.
	NewPodIsUnready bool
}

// String returns the note, which includes the remedy.
func (p StuckPod) String() string {
	text := fmt.Sprintf("The update of %s waits for its unready old pod %s. If that pod can't recover, run `kubectl -n %s delete pod %[2]s`.",
		p.Workload, p.Name, p.Namespace)
	if p.NewPodIsUnready {
		text += " First check why a new pod is unready too, because the replacement gets the same template."
	}
	return text
}

var stuckPodNote = regexp.MustCompile(
	"The update of \\w+ \\S+ waits for its unready old pod [^`]+`[^`]+`\\.( First check [^.]+\\.)?")

// FindStuckPodNote returns the first note in a message that StuckPod.String wrote, or "".
func FindStuckPodNote(message string) string { return stuckPodNote.FindString(message) }
