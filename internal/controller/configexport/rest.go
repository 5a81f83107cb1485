package configexport

import (
	"context"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// followed lacks pods. A workload's status changes whenever the readiness of one does.
var followed = []configsync.Followed{
	{Kind: v1.GroupVersion.WithKind(v1.KindConfigExport), Cached: true},
	{Kind: corev1.SchemeGroupVersion.WithKind("ConfigMap"), Label: v1.LabelExport, Cached: true},
	{Kind: corev1.SchemeGroupVersion.WithKind("PersistentVolumeClaim")},
	{Kind: appsv1.SchemeGroupVersion.WithKind("Deployment"), Label: v1.LabelWatched},
	{Kind: appsv1.SchemeGroupVersion.WithKind("StatefulSet"), Label: v1.LabelWatched},
	{Kind: appsv1.SchemeGroupVersion.WithKind("DaemonSet"), Label: v1.LabelWatched},
}

// isCalm reports whether time alone can't change a group's decisions.
func isCalm(g *group, next []decision) bool {
	for i, o := range g.members {
		if !o.isCalm(&next[i]) {
			return false
		}
	}
	for i := range g.workloads {
		if !g.workloads[i].IsSettled(g.members[0].now) {
			return false
		}
	}
	return true
}

func (o *observed) isCalm(d *decision) bool {
	for _, w := range o.workloads {
		if w.lacksPods() {
			return false
		}
	}
	hasTrial := len(o.rollout.sets)+len(o.rollout.kept) > 0 || o.export.Status.Untried != nil
	if d.delivery.why.Reason != v1.ReasonSynced || hasTrial {
		return false
	}
	if o.export.Spec.Rollout == nil {
		return true
	}
	// A rest repeats the verdict without a look at the pods. Only the acceptance of the stable
	// release can't advance a rollout: "no replicas" would complete one untried.
	acceptsStable := d.rollout.own.Verdict.State == store.ReaderAccepted && !o.rollout.reply.Candidate
	isIdle := !d.rollout.plan.Busy && d.rollout.plan.Reason == ""
	return d.rollout.mode == on && acceptsStable && isIdle && !trial.HabitMayExpire(&d.rollout.own.Memory)
}

// resting is what the check of a calm export needs. It has no values.
type resting struct {
	export *v1.ConfigExport
	// reader is nil without spec.rollout.
	reader  *reader
	verdict store.Verdict
	answers string
}

// storeAnswers sums up what an export has learned from its store.
func (o *observed) storeAnswers() string {
	reply, c := &o.rollout.reply, &o.stable.content
	return fmt.Sprintln(o.level, reply.ETag, reply.Candidate, reply.Channel, o.sensitive,
		o.stable.failure.Reason, c.files.digest(), c.keys, c.sources, c.warnings)
}

// rest lets a calm group rest. wait is the time after which it would have polled.
func (c *controller) rest(p *pass, g *group, wait time.Duration) {
	var members []resting
	var names []string
	for _, o := range g.members {
		configsync.DropValues(o.export)
		member := resting{export: o.export, reader: p.link(o).reader, answers: o.storeAnswers()}
		if member.reader != nil {
			member.verdict = member.reader.verdict
		}
		members = append(members, member)
		names = append(names, o.export.Name)
	}
	d, first := p.driver, members[0].export
	r := configsync.Rest{Unchanged: func(ctx context.Context) bool {
		claimed := c.claims.take(first.Namespace, names)
		if !claimed {
			return false
		}
		defer c.claims.release(first.Namespace, names)
		unchanged := c.hasGroup(ctx, d, first, names)
		for i := 0; unchanged && i < len(members); i++ {
			unchanged = members[i].askStore(ctx, d)
		}
		return unchanged
	}}
	if first.Spec.Source.Channel != "" {
		r.Every = wait
	}
	d.Rest(r)
}

// askStore repeats an export's report and its read, and reports whether the answers are the same.
func (r *resting) askStore(ctx context.Context, d *configsync.Driver) bool {
	p := &pass{driver: d}
	o := &observed{export: r.export}
	l := &link{source: p.openStore(ctx, o)}
	if o.storeErr != nil {
		return false
	}
	if r.reader != nil {
		reply, err := l.source.report(store.WithSensitive(ctx, &l.seen), r.verdict)
		if err != nil {
			return false
		}
		o.rollout.reply = *reply
		r.reader.remember(r.verdict, time.Now().Add(d.Period))
	}
	o.stable = l.readRelease(ctx, o, "")
	o.sensitive = l.seen.Prefixes()
	return o.storeAnswers() == r.answers
}

// restAsMember lets an export rest while the first of its group serves it.
func (c *controller) restAsMember(d *configsync.Driver, export *v1.ConfigExport, names []string) {
	configsync.DropValues(export)
	d.Rest(configsync.Rest{Every: d.Period, Unchanged: func(ctx context.Context) bool { return c.hasGroup(ctx, d, export, names) }})
}

// hasGroup reports whether an export's group is known to have these members.
func (c *controller) hasGroup(ctx context.Context, d *configsync.Driver, export *v1.ConfigExport, names []string) bool {
	if export.Spec.Rollout != nil && c.cacheLags(export.Namespace) {
		return false
	}
	now, err := groupNames(ctx, d.Cache, export)
	return err == nil && slices.Equal(now, names)
}

// noteLag records whether the cache has missed an edit of an export, which is empty if it is gone.
// Once the cache catches up, its event causes another pass.
func (c *controller) noteLag(ctx context.Context, cache client.Reader, key client.ObjectKey, live *v1.ConfigExport) {
	cached := new(v1.ConfigExport)
	_ = cache.Get(ctx, key, cached) // A failure leaves it empty.
	if cached.UID == live.UID && cached.Generation == live.Generation {
		c.lagging.Delete(key)
	} else {
		c.lagging.Store(key, key.Namespace)
	}
}

func (c *controller) cacheLags(namespace string) bool {
	for _, lagging := range c.lagging.Range {
		if lagging == namespace {
			return true
		}
	}
	return false
}

// neighbors returns the reader from which a pass learns its group.
func (c *controller) neighbors(d *configsync.Driver, namespace string) client.Reader {
	if c.cacheLags(namespace) {
		return d.Live
	}
	return d.Cache
}
