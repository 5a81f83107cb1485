package trial

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	store "github.com/conclave-dev/conclave/pkg/client"
)

// UnreadyLimit is how long a pod that has been ready may be unready.
const UnreadyLimit = 30 * time.Second

// Pod is a pod that is neither terminating nor evicted.
type Pod struct {
	Name string
	// Current is set if the pod has its workload's current template.
	Current bool
	// Started is the pod's creation, or the last start of one of its containers.
	Started time.Time
	// Since is when Ready last changed, or else when the pod got its node.
	Ready bool
	Since time.Time
	// WasReady is set for an unready pod that has been ready.
	WasReady bool
	// Crash describes the last failure of a container, such as "exited with code 1".
	Crash string
	// Blocked says why the pod can't run with any content, such as a missing node or image.
	Blocked string
}

// Workload is one entry of spec.restart.
type Workload struct {
	Kind, Name string
	Replicas   int
	// Template is a hash of the pod template, without the exports' restart annotations.
	Template string
	// Stale is set until the workload's controller has seen the template.
	Stale bool
	// Unstamped is set if the template lacks the restart annotation for the shared object's content.
	Unstamped bool
	// NoTrial says why the workload allows no extra pod. NoVerdict says why it can't finish an update.
	NoTrial, NoVerdict string
	// NoProbe is set if no container has a readiness probe.
	NoProbe bool
	// Blocked says why its controller can't create pods.
	Blocked string
	// Pods doesn't include trial pods.
	Pods []Pod
}

// Trial is an existing ReplicaSet of trial pods.
type Trial struct {
	// Blocked says why it can't be created, or can't create pods.
	Blocked string
	Pods    []Pod
}

// String returns the kind and name.
func (w *Workload) String() string { return w.Kind + " " + w.Name }

// Judges reports whether the workload's pods give a verdict.
func (w *Workload) Judges() bool { return w.Replicas > 0 && w.NoVerdict == "" }

// keeps reports whether the workload would never replace an outdated pod.
func (w *Workload) keeps(p *Pod) bool { return w.Kind == "StatefulSet" && !w.Stale && !p.Ready }

func (w *Workload) has(match func(*Pod) bool) bool {
	return slices.ContainsFunc(w.Pods, func(p Pod) bool { return match(&p) })
}

// fault is a pod's evidence against its content. The zero value is none.
type fault struct {
	reason store.RejectReason
	text   string
}

func (p *Pod) fault(now time.Time, timeout time.Duration) fault {
	switch unready := now.Sub(p.Since); {
	case p.Crash != "":
		return fault{store.ReasonCrash, fmt.Sprintf("pod %s %s", p.Name, p.Crash)}
	case p.Ready || p.Blocked != "":
	case p.WasReady && unready >= UnreadyLimit:
		return fault{store.ReasonProbe, fmt.Sprintf("pod %s was ready, and then unready for %v", p.Name, UnreadyLimit)}
	case !p.WasReady && unready >= timeout:
		return fault{store.ReasonProbe, fmt.Sprintf("pod %s didn't become ready within %v", p.Name, timeout)}
	}
	return fault{}
}

// steady reports whether the pod has been ready for long enough to outweigh an earlier crash.
func (p *Pod) steady(now time.Time) bool { return p.Ready && now.Sub(p.Since) >= store.RescueHold }

func (p *Pod) works(now time.Time) bool { return p.Ready && p.Crash == "" || p.steady(now) }

func hash(parts ...any) string {
	return fmt.Sprintf("%.4x", sha256.Sum256(fmt.Appendln(nil, parts...)))
}

// nameOf names a trial's ReplicaSet and copy. It leaves room for a pod's suffix in 63 characters.
func nameOf(deployment string, identity ...any) string {
	return strings.TrimRight(fmt.Sprintf("%.40s", deployment), ".-") + "-trial-" + hash(deployment, identity)
}
