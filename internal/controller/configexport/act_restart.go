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

// watchedField is a member of a JSON object: the label by which the operator watches a workload.
const watchedField = `"` + v1.LabelWatched + `":"true"`

// labelField is a member of a JSON object: the label that records an export's content on a workload.
func labelField(o *observed, d *delivery) string {
	return fmt.Sprintf("%q:%q", v1.LabelDigestPrefix+o.export.Name, digestLabel(&d.status))
}

func (p *pass) labelWorkloads(ctx context.Context, g *group, next []decision) {
	for i, o := range g.members {
		d := &next[i].delivery
		for _, name := range d.label {
			if err := o.workloads[name].patch(ctx, p.driver.Client, `{"metadata":{"labels":{`+watchedField+`,`+labelField(o, d)+`}}}`); err != nil {
				d.why = o.restartFailed(name, err)
			}
		}
	}
}

// restartWorkloads restarts each workload once for all members. A failed restart stays pending.
func (p *pass) restartWorkloads(ctx context.Context, g *group, next []decision) {
	results := map[v1.Workload]error{}
	for i, o := range g.members {
		d := &next[i].delivery
		for _, name := range d.restart {
			w := o.workloads[name]
			if _, done := results[name]; !done {
				results[name] = w.patch(ctx, p.driver.Client, restartPatch(g, next, name))
			}
			if err := results[name]; err != nil {
				d.status.PendingRestarts = append(d.status.PendingRestarts, name)
				d.why = o.restartFailed(name, err)
				continue
			}
			d.status.RestartedTime = &metav1.Time{Time: o.now}
			p.driver.Record(o.export, w.object, corev1.EventTypeNormal,
				configsync.Because("Restarted", "Restarted %s %s for revision %d.", name.Kind, name.Name, d.status.Revision))
		}
	}
}

// restartPatch has the label and the stamp of each member that restarts a workload.
func restartPatch(g *group, next []decision, name v1.Workload) string {
	labels := []string{watchedField}
	var stamps []string
	for i, o := range g.members {
		if d := &next[i].delivery; slices.Contains(d.restart, name) {
			labels = append(labels, labelField(o, d))
			stamps = append(stamps, fmt.Sprintf("%q:%q", stamp.Key(o.export), stamp.Value(o.export, &d.status)))
		}
	}
	annotations := fmt.Sprintf(`"annotations":{%s}`, strings.Join(stamps, ","))
	metadata := fmt.Sprintf(`"labels":{%s}`, strings.Join(labels, ","))
	if name.Kind == "Deployment" {
		metadata += "," + annotations // See stamp.StateOf. The undo of another kind wouldn't revert this copy.
	}
	return fmt.Sprintf(`{"metadata":{%s},"spec":{"template":{"metadata":{%s}}}}`, metadata, annotations)
}
