package trial

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

const (
	// failureInterval is how long a pod must keep failing for one more failure.
	failureInterval = 30 * time.Second
	// maxHistories limits the pods in a status.
	maxHistories = 256
)

// tracked is a pod that runs the candidate, with its state and its history up to now.
type tracked struct {
	*Pod
	state   state
	fault   fault
	history v1.ExportPod
}

// track returns a pod with an updated copy of its history. owner is its trial or its workload.
func (d *decider) track(w *Workload, owner string, p *Pod) tracked {
	t := tracked{Pod: p, history: v1.ExportPod{Name: p.Name, UID: p.UID, Owner: owner}}
	h := &t.history
	if i := d.historyIndex(p); i >= 0 {
		*h = *d.memory.Pods[i].DeepCopy()
	}
	s := d.standardFor(w)
	if h.Blocked {
		h.StartTime = statusTime(d.now)
	}
	if h.StartTime != nil {
		s.notBefore = h.StartTime.Time
	}
	t.state, t.fault = p.state(s)
	h.Blocked = t.state == blocked

	t.trackBake(s)
	t.trackDeadline(s, d.advice.Bake)
	t.countFailures(s)
	return t
}

// trackBake records since when the pod has worked. A recurring habit is no break.
func (t *tracked) trackBake(s standard) {
	h := &t.history
	last := t.lastExit()
	workedUntilNow := h.WorkingTime != nil && !t.Ready && t.Since.Sub(h.WorkingTime.Time) >= holdTime
	if workedUntilNow && last != nil && last.Started.After(h.WorkingTime.Time) {
		workedUntilNow = false // WorkingTime spans a baseline exit, so the pod wasn't ready all that time.
	}
	h.Worked = h.Worked || workedUntilNow || t.isSteady(s.now)
	justLapsed := t.state == starting && t.WasReady && (h.WorkingTime != nil || h.Lapses == 0)
	if justLapsed && !s.habits.interrupt(t.Pod) {
		h.Lapses++
	}

	if t.exitedUnwatched(s.now) {
		h.WorkingTime = nil // Nothing shows whether the pod worked until that exit.
	}
	recurring := s.habits.recurring()
	backFromHabit := last != nil && recurring.cover(t.Pod, last) && last.runTime() >= holdTime
	switch {
	case h.WorkingTime != nil && t.state != blocked && recurring.interrupt(t.Pod):
	case t.state != works:
		h.WorkingTime = nil
	case !t.Ready:
		h.WorkingTime = statusTime(s.now)
	case h.WorkingTime == nil || !backFromHabit:
		h.WorkingTime = statusTime(t.readySince())
	}
}

// breaksBake reports whether a pod that worked has just had an exit that is excused, but not known to recur.
// Only a whole bake after that exit tells it from a crash loop.
func (t *tracked) breaksBake(s standard) bool {
	last := t.lastExit()
	if last == nil || last.runTime() < holdTime || t.state == blocked {
		return false
	}
	isRecent := last.Down || s.now.Sub(last.Finished) < holdTime
	return isRecent && s.habits.cover(t.Pod, last) && !s.habits.recurring().cover(t.Pod, last)
}

// exitedUnwatched reports whether a run has ended while no pass looked at the pod.
func (t *tracked) exitedUnwatched(now time.Time) bool {
	return slices.ContainsFunc(t.Exits, func(e Exit) bool {
		unseen := e.Count - t.history.Exits[e.Container]
		return unseen > 1 || unseen == 1 && now.Sub(e.Finished) > holdTime
	})
}

// trackDeadline fails a pod that doesn't hold for a bake within the timeout plus a bake, as when it flaps.
func (t *tracked) trackDeadline(s standard, bake time.Duration) {
	h := &t.history
	switch {
	case t.state == blocked || t.heldFor(s.now) > bake:
		h.StartTime = nil
		h.Lapses = 0
	case h.StartTime == nil:
		h.StartTime = statusTime(t.Since)
	case t.state == starting && h.WorkingTime == nil && s.now.Sub(h.StartTime.Time)-bake >= s.timeout:
		t.state = fails
		t.fault = t.Pod.fault(store.ReasonProbe, fmt.Sprintf("didn't stay ready for %v within %v", bake, s.timeout+bake))
	}
}

// countFailures adds the exits since the last pass, and the time for which the pod has kept failing.
func (t *tracked) countFailures(s standard) {
	h := &t.history
	before := h.Failures
	for i := range t.Exits {
		e := &t.Exits[i]
		unseen := e.Count - h.Exits[e.Container]
		if unseen <= 0 {
			continue
		}
		if h.Exits == nil {
			h.Exits = map[string]int32{}
		}
		h.Exits[e.Container] = e.Count
		if s.habits.include(e.Container) {
			unseen = 1 // The earlier ones may have been habits.
		}
		if !s.habits.cover(t.Pod, e) && t.Ended == "" {
			t.addFailures(unseen, t.exitFault(e))
		}
	}
	switch {
	case t.state != fails:
		h.CountedTime = nil
	case h.Failures > before:
		h.CountedTime = statusTime(s.now)
	case h.CountedTime == nil, t.Ended == "" && s.now.Sub(h.CountedTime.Time) >= failureInterval:
		t.addFailures(1, t.fault)
		h.CountedTime = statusTime(s.now)
	}
}

func (t *tracked) addFailures(count int32, f fault) {
	t.history.Failures += count
	t.history.Failure = f.text
	t.history.Reason = string(f.reason)
}

// forgive drops the pod's failures, which were no evidence.
func (t *tracked) forgive() {
	t.history.Failures = 0
	t.history.Failure = ""
	t.history.Reason = ""
	t.history.StartTime = nil
}

// heldFor returns how long the pod has worked without a break, or 0.
func (t *tracked) heldFor(now time.Time) time.Duration {
	if t.state != works || t.history.WorkingTime == nil {
		return 0
	}
	// Kubernetes cuts times to whole seconds.
	return max(now.Sub(t.history.WorkingTime.Time)-time.Second, time.Nanosecond)
}

// isEventful reports whether the history holds something that the pod's status may not show later.
func (t *tracked) isEventful() bool {
	return t.history.Failures > 0 || t.history.Blocked || len(t.Exits) > 0 || t.WasReady
}

func lastFailure(h *v1.ExportPod) fault { return fault{store.RejectReason(h.Reason), h.Failure} }

func (d *decider) historyIndex(p *Pod) int {
	return slices.IndexFunc(d.memory.Pods, func(h v1.ExportPod) bool { return h.Name == p.Name && h.UID == p.UID })
}

// recordHistories replaces the histories of one owner's pods. Failures outlive their pods.
func (d *decider) recordHistories(owner string, pods []tracked) {
	present := map[[2]string]bool{}
	var next []v1.ExportPod
	for i := range pods {
		present[[2]string{pods[i].Name, pods[i].UID}] = true
		next = append(next, pods[i].history)
	}
	for _, h := range d.memory.Pods {
		if h.Owner != owner || h.Failures > 0 && !present[[2]string{h.Name, h.UID}] {
			next = append(next, h)
		}
	}
	slices.SortFunc(next, func(a, b v1.ExportPod) int {
		return cmp.Or(cmp.Compare(b.Failures, a.Failures), cmp.Compare(a.Name, b.Name), cmp.Compare(a.UID, b.UID))
	})
	d.memory.Pods = next
}

// failedPods returns the histories of one owner's pods that have failed, most failures first.
func (d *decider) failedPods(owner string) []v1.ExportPod {
	return slices.DeleteFunc(slices.Clone(d.memory.Pods), func(h v1.ExportPod) bool { return h.Owner != owner || h.Failures == 0 })
}

func (d *decider) forgetHistories(owner string) {
	d.memory.Pods = slices.DeleteFunc(d.memory.Pods, func(h v1.ExportPod) bool { return h.Owner == owner })
}

// statusTime returns a time as a status stores it.
func statusTime(t time.Time) *metav1.Time { return &metav1.Time{Time: t.Truncate(time.Second)} }
