package configexport

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/pkg/access"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// settleTime lets a burst of writes end, or a ConfigSet revert a manual change,
// before the export reads. Either would otherwise cause extra restarts.
const settleTime = 250 * time.Millisecond

// Setup adds the ConfigExport controller to a manager. mayRestart enables spec.restart and spec.rollout.
func Setup(mgr manager.Manager, options configsync.Options, mayRestart bool) error {
	if err := registerMetrics(); err != nil {
		return err
	}
	cached := map[client.Object]cache.ByObject{}
	for kind, label := range map[string]string{"ConfigMap": v1.LabelExport, "Pod": v1.LabelTrial} {
		labeled, err := labels.Parse(label)
		if err != nil {
			return err
		}
		cached[&metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: kind}}] = cache.ByObject{Label: labeled}
	}
	return configsync.Setup(mgr, options, configsync.Kind{
		Plural: access.ConfigExports, Object: &v1.ConfigExport{}, Pass: (&controller{mayRestart: mayRestart}).pass, Delay: settleTime,
		NewList: func() client.ObjectList { return new(v1.ConfigExportList) },
		Cluster: func(o client.Object) v1.ClusterReference { return o.(*v1.ConfigExport).Spec.Cluster },
		Cached:  cached, NameLabel: v1.LabelTrial, Measure: measure,
	})
}

type controller struct {
	mayRestart bool
	// readers maps the key of each export that reports to its *reader.
	readers sync.Map
}

// source is an export's way to its store.
type source interface {
	// read returns the export's content in a release, or for "" the one that the spec names.
	read(ctx context.Context, release string) (content, error)
	report(ctx context.Context, v store.Verdict) (*store.Document, error)
	// undone reports whether the channel is known to have returned to its previous release.
	undone(ctx context.Context) bool
}

// pass is one reconciliation of one export.
type pass struct {
	*controller
	*configsync.Driver
	observed
	// source is nil if the store can't be opened, and openErr says why.
	source  source
	openErr error
	level   int64
	// seen collects the sensitive prefixes of all reads.
	seen store.Sensitive
}

func (c *controller) pass(ctx context.Context, d *configsync.Driver, key client.ObjectKey) (string, error) {
	export := new(v1.ConfigExport)
	if err := d.Live.Get(ctx, key, export); client.IgnoreNotFound(err) != nil {
		return "", err
	} else if err != nil || export.DeletionTimestamp != nil {
		c.leave(ctx, key)
		return "", nil
	}
	p := &pass{controller: c, Driver: d, observed: observed{export: export, now: time.Now(), mayRestart: c.mayRestart, restartPeriod: d.Period}}
	var followed []string
	if p.managed() && export.Spec.Source.Release == "" && export.Spec.Source.Channel == "" {
		followed = layersOf(&export.Spec.Source)
	}
	s, err := d.Open(ctx, export, export.Spec.Source.Namespace, followed...)
	if p.toSecret() {
		var keyErr error
		p.digestKey, keyErr = d.DigestKey(ctx, export)
		err = cmp.Or(err, keyErr)
	}
	if p.openErr = err; err == nil {
		p.source, p.level = &storeSource{s, export.Spec, "configexport:" + key.String()}, s.Level
	}
	reason, wait, err := p.sync(ctx)
	if wait != never {
		d.Enqueue(key, wait)
	}
	return reason, err
}

// never is the time until the next pass if only an event needs one.
const never = time.Duration(1<<63 - 1)

func (o *observed) managed() bool { return o.export.Spec.ReconcilePolicy != v1.ReconcilePaused }

// sync observes, decides and writes. It returns the reason of Ready, and the time until the next pass.
func (p *pass) sync(ctx context.Context) (reason string, wait time.Duration, _ error) {
	o, export := &p.observed, p.export
	if err := o.readTargets(ctx, p.Live); err != nil {
		return "", never, err
	}
	if p.managed() && p.openErr == nil && o.mayRestart {
		o.workloads = readWorkloads(ctx, p.Live, export)
	}
	r, err := p.observeRollout(ctx)
	if err != nil {
		return "", never, err
	}
	p.readContent(ctx, o, "")
	r.decide(ctx)
	next := decide(o)
	switch err := writeTarget(ctx, p.Client, o.object, next.object); {
	case apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err):
		return "", never, err
	case err != nil:
		o.failure = configsync.Because(o.target().refused, "%v", err)
		next = decide(o)
	}
	updateWorkloads(ctx, p.Driver, o, &next)
	wait = never
	note, soon := o.unavailable(&next.status)
	if next.why.Reason == v1.ReasonSyncing {
		wait = next.wait
	} else if p.managed() && export.Spec.Source.Channel != "" || o.toSecret() || soon {
		wait = p.Period // No watch reports a change of a channel, a Secret or a workload.
	}
	notes := r.describe(&next)
	if note != "" && next.why.Reason == v1.ReasonSynced {
		notes = append(notes, note)
	}
	next.why = configsync.Because(next.why.Reason, "%s", strings.Join(append([]string{next.why.Message}, notes...), " "))
	after := export.DeepCopy()
	after.Status = next.status
	if err := p.Report(ctx, export, after, &after.Status.SyncStatus, next.why); err != nil {
		return "", never, err
	}
	again, err := r.act(ctx)
	return next.why.Reason, min(wait, again), err
}

// readContent reads a release into o, or for "" the content that the spec names.
func (p *pass) readContent(ctx context.Context, o *observed, release string) {
	err := p.openErr
	if p.managed() && err == nil {
		o.content, err = p.source.read(store.WithSensitive(ctx, &p.seen), release)
	}
	p.sensitive, o.failure, o.undone = p.seen.Prefixes(), explain(err, &p.export.Spec.Source, p.seen.Any()), false
	if p.managed() && err == nil && release == "" && p.export.Spec.Source.Channel != "" && o.missingSource().Reason != "" {
		o.undone = p.source.undone(ctx)
	}
}

// storeSource is the source of one version of an export's spec.
type storeSource struct {
	*configsync.Store
	spec   v1.ConfigExportSpec
	reader string
}

func (s *storeSource) read(ctx context.Context, release string) (content, error) {
	spec := s.spec
	if release != "" {
		spec.Source.Release, spec.Source.Channel = release, ""
	}
	return read(ctx, s.Store, &spec)
}

func (s *storeSource) report(ctx context.Context, v store.Verdict) (*store.Document, error) {
	options := renderOptions(&s.spec)
	options.Reader = s.reader
	return s.Report(ctx, s.Namespace, options, v)
}

func (s *storeSource) undone(ctx context.Context) bool {
	channel, err := s.Channel(ctx, s.Namespace, s.spec.Source.Channel, store.ChannelOptions{})
	return err == nil && channel.Rollout != nil && channel.Rollout.State == store.RolloutUndone
}
