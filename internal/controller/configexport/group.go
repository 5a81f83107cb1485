package configexport

import (
	"context"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
)

// maxGroup limits the exports whose content one pass holds in memory. Those of a larger group act alone.
const maxGroup = 32

// group is what a pass has observed of exports that act as one. Most groups have one member.
// Its methods are questions: they do no I/O, and change nothing.
type group struct {
	// members are sorted by name.
	members []*observed
	// tooLarge is set for an export that acts alone, because its group exceeds maxGroup.
	tooLarge bool
	// workloads are those of the active members. pods are theirs, trial pods included.
	workloads []trial.Workload
	pods      []corev1.Pod
}

// active returns the members that can follow a rollout. The first owns the trials.
func (g *group) active() []*observed {
	return slices.DeleteFunc(slices.Clone(g.members), func(o *observed) bool { return o.hindrance() != unhindered })
}

// cutOff returns a member that the store hasn't answered, or nil. The others must not go on without it.
func (g *group) cutOff() *observed {
	for _, o := range g.members {
		if h := o.hindrance(); h == storeDown || h == readFailed {
			return o
		}
	}
	return nil
}

// reports says whether a member is a reader of its channel.
func (g *group) reports(o *observed) bool {
	return trial.Reports(g.workloads, int(o.level)) || g.copyAwaitsManualUpdate()
}

// copyAwaitsManualUpdate reports whether an export with spec.copyOf has a workload that is paused, or has
// OnDelete or a partition. The group then keeps reporting, so that the leader holds a change that nobody
// can try. It also stays Ready, or Helm would fail the upgrade that pauses the workload.
func (g *group) copyAwaitsManualUpdate() bool {
	isManual := func(w *trial.Workload) bool { return w.Replicas > 0 && w.NoVerdict != "" }
	return slices.ContainsFunc(g.members, func(o *observed) bool {
		return o.export.Spec.CopyOf != "" && g.anyWorkloadOf(o, isManual)
	})
}

// offeredRelease returns the candidate that the channel offers any active member, or "".
func (g *group) offeredRelease() string {
	for _, o := range g.active() {
		if o.rollout.reply.Candidate {
			return o.rollout.reply.Release
		}
	}
	return ""
}

// workload returns an entry of some member's spec.restart.
func (g *group) workload(name v1.Workload) workload {
	for _, o := range g.active() {
		if w, known := o.workloads[name]; known {
			return w
		}
	}
	return workload{}
}

// groupNames returns the sorted names of the exports that act as one with an export.
func groupNames(ctx context.Context, cache client.Reader, export *v1.ConfigExport) ([]string, error) {
	var all v1.ConfigExportList
	if export.Spec.Rollout != nil {
		if err := cache.List(ctx, &all, client.InNamespace(export.Namespace), client.UnsafeDisableDeepCopy); err != nil {
			return nil, err
		}
	}
	return trial.Group(export, all.Items), nil
}

// readGroup returns the first export of a group and the others, which it reads afresh. It leaves
// out those that have just left the group.
func readGroup(ctx context.Context, live client.Reader, first *v1.ConfigExport, others []string) ([]v1.ConfigExport, error) {
	exports := []v1.ConfigExport{*first}
	for _, name := range others {
		var export v1.ConfigExport
		err := live.Get(ctx, client.ObjectKey{Namespace: first.Namespace, Name: name}, &export)
		if client.IgnoreNotFound(err) != nil {
			return nil, err
		}
		if err == nil {
			exports = append(exports, export)
		}
	}
	names := trial.Group(first, exports)
	return slices.DeleteFunc(exports, func(export v1.ConfigExport) bool { return !slices.Contains(names, export.Name) }), nil
}

// claims keeps two passes from serving one export while its group changes. The zero value is empty.
type claims struct {
	mu   sync.Mutex
	held map[client.ObjectKey]bool
}

// take claims all of some exports, or none.
func (c *claims) take(namespace string, names []string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.ContainsFunc(names, func(name string) bool { return c.held[client.ObjectKey{Namespace: namespace, Name: name}] }) {
		return false
	}
	if c.held == nil {
		c.held = map[client.ObjectKey]bool{}
	}
	for _, name := range names {
		c.held[client.ObjectKey{Namespace: namespace, Name: name}] = true
	}
	return true
}

func (c *claims) release(namespace string, names []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range names {
		delete(c.held, client.ObjectKey{Namespace: namespace, Name: name})
	}
}
