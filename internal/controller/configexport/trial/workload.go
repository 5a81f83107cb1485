package trial

import (
	"slices"
	"time"
)

// Workload is one entry of spec.restart.
type Workload struct {
	Kind, Name string
	Replicas   int
	// MaxUnavailable is how many pods an update may take away. It is 0 for Recreate, which has no limit of its own.
	MaxUnavailable int
	// Template is a hash of the pod template, without the exports' restart annotations.
	Template string
	// DeclaredTemplate also ignores kubectl rollout restart, which corrects nothing.
	DeclaredTemplate string
	// Stale is set until the workload's controller has seen the template.
	Stale bool
	// Links has an entry for each export that restarts the workload, by the export's name.
	Links map[string]Link
	// NoTrial says why the workload allows no extra pod. NoVerdict says why it can't finish an update.
	NoTrial, NoVerdict string
	// NoProbe is set if no container has a readiness probe.
	NoProbe bool
	// Blocked says why its controller can't create pods.
	Blocked Obstacle
	// Pods doesn't include trial pods.
	Pods []Pod
}

// Link says how a workload's template relates to one export.
type Link struct {
	// Undone is set if the template is from before the restart for the content of the export's object.
	Undone bool
	// MountedKeys are the keys of that object without which a volume can't be mounted.
	MountedKeys []string
}

// Trial is an existing ReplicaSet of trial pods.
type Trial struct {
	// Blocked says why it can't be created, or can't create pods.
	Blocked Obstacle
	Pods    []Pod
}

// String returns the kind and name.
func (w *Workload) String() string { return w.Kind + " " + w.Name }

// Judges reports whether the workload's pods give a verdict.
func (w *Workload) Judges() bool { return w.Replicas > 0 && w.NoVerdict == "" }

// hasNoReplicas is false for a workload whose replicas are unknown.
func (w *Workload) hasNoReplicas() bool { return w.Replicas == 0 && w.Kind != "Rollout" }

// minimum is how many pods must work.
func (w *Workload) minimum() int { return max(w.Replicas-w.MaxUnavailable, 1) }

// keeps reports whether the workload would never replace an outdated pod.
func (w *Workload) keeps(p *Pod) bool { return w.Kind == "StatefulSet" && !w.Stale && !p.Ready }

// has ignores pods that have ended, which Kubernetes keeps but has replaced.
func (w *Workload) has(match func(*Pod) bool) bool {
	return slices.ContainsFunc(w.Pods, func(p Pod) bool { return p.Ended == "" && match(&p) })
}

func (w *Workload) hasReadyPod() bool { return w.has(func(p *Pod) bool { return p.Ready }) }

func (w *Workload) readyPods() (count int) {
	for i := range w.Pods {
		if w.Pods[i].Ready {
			count++
		}
	}
	return count
}

// hasOutdatedPod ignores pods that can't run, such as a DaemonSet's on a dead node.
func (w *Workload) hasOutdatedPod(now time.Time) bool {
	return w.has(func(p *Pod) bool { return !p.Current && !p.isBlocked(now) })
}

// shortage returns why one of the workload's own pods finds no node or quota, or the zero value.
func (w *Workload) shortage() Obstacle {
	if w.Blocked.Lacks == Quota {
		return w.Blocked
	}
	for i := range w.Pods {
		if p := &w.Pods[i]; p.Blocked.Lacks == Node {
			return p.obstacle()
		}
	}
	return Obstacle{}
}

// obstacle returns why a pod of the current template can't run, or the zero value.
func (w *Workload) obstacle(now time.Time) Obstacle {
	for i := range w.Pods {
		if p := &w.Pods[i]; p.Current && p.isBlocked(now) {
			return p.obstacle()
		}
	}
	return w.Blocked
}
