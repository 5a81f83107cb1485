package configexport

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/stamp"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// This file patches the workloads of a group, which is a set of ConfigExports that roll out changes together.
// A new annotation on the pod template restarts a workload, and a label records the digest of the content that
// it runs. next[i] is the decision for g.exports[i].

// watchedField is the JSON fragment for the label by which the operator watches a workload.
const watchedField = `"` + v1.LabelWatched + `":"true"`

// labelField returns the JSON fragment for the label that records which content of an export a workload runs.
func labelField(o *observed, d *delivery) string {
	return fmt.Sprintf("%q:%q", v1.LabelDigestPrefix+o.export.Name, digestLabel(&d.status))
}

// labelWorkloads labels the workloads that need no restart, each once for all exports. An error becomes the
// export's Ready condition.
func (r *reconciler) labelWorkloads(ctx context.Context, g *group, next []decision) {
	results := map[v1.Workload]error{}
	for i, o := range g.exports {
		d := &next[i].delivery
		for _, name := range d.toLabel {
			if _, done := results[name]; !done {
				results[name] = o.workloads[name].patch(ctx, r.driver.Client, labelPatch(g, next, name))
			}
			if err := results[name]; err != nil {
				d.ready = o.restartFailedProblem(name, err)
			}
		}
	}
}

// labelPatch returns the merge patch with the digest label of each export that labels a workload.
func labelPatch(g *group, next []decision, name v1.Workload) string {
	labels := []string{watchedField}
	for i, o := range g.exports {
		if d := &next[i].delivery; slices.Contains(d.toLabel, name) {
			labels = append(labels, labelField(o, d))
		}
	}
	return fmt.Sprintf(`{"metadata":{"labels":{%s}}}`, strings.Join(labels, ","))
}

// restartWorkloads restarts each workload once for all exports. A failed restart stays pending.
func (r *reconciler) restartWorkloads(ctx context.Context, g *group, next []decision) {
	results := map[v1.Workload]error{}
	for i, o := range g.exports {
		d := &next[i].delivery
		for _, name := range d.toRestart {
			w := o.workloads[name]
			if _, done := results[name]; !done {
				results[name] = w.patch(ctx, r.driver.Client, restartPatch(g, next, name))
			}
			if err := results[name]; err != nil {
				d.status.PendingRestarts = append(d.status.PendingRestarts, name)
				d.ready = o.restartFailedProblem(name, err)
				continue
			}
			d.status.RestartedTime = &metav1.Time{Time: o.now}
			r.driver.Record(o.export, w.object, corev1.EventTypeNormal,
				configsync.Reasonf("Restarted", "Restarted %s %s for revision %d.", name.Kind, name.Name, d.status.Revision))
		}
	}
}

// restartPatch returns the merge patch that restarts a workload. It has the digest label and the restart
// annotation of each export that needs the restart.
func restartPatch(g *group, next []decision, name v1.Workload) string {
	labels := []string{watchedField}
	var restartAnnotations []string
	for i, o := range g.exports {
		if d := &next[i].delivery; slices.Contains(d.toRestart, name) {
			labels = append(labels, labelField(o, d))
			restartAnnotations = append(restartAnnotations,
				fmt.Sprintf("%q:%q", stamp.Key(o.export), stamp.Value(o.export, &d.status)))
		}
	}
	annotations := fmt.Sprintf(`"annotations":{%s}`, strings.Join(restartAnnotations, ","))
	metadata := fmt.Sprintf(`"labels":{%s}`, strings.Join(labels, ","))
	if name.Kind == "Deployment" {
		// A Deployment also gets the annotations in its own metadata. kubectl rollout undo reverts both copies,
		// but an apply can drop just the template's copy. That lets stamp.StateOf distinguish the two.
		metadata += "," + annotations
	}
	return fmt.Sprintf(`{"metadata":{%s},"spec":{"template":{"metadata":{%s}}}}`, metadata, annotations)
}
