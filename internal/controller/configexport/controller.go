package configexport

import (
	"context"
	"time"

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
	readers    readers
}

// pass has the means of one reconciliation of one export. What it learns is in an observed.
type pass struct {
	driver  *configsync.Driver
	readers *readers
	// source is nil if the store can't be opened.
	source source
	// reader is nil unless the pass has asked the channel.
	reader *reader
	// seen collects the sensitive prefixes of all reads.
	seen store.Sensitive
}

// never is the time until the next pass if only an event needs one.
const never = time.Duration(1<<63 - 1)

func (c *controller) pass(ctx context.Context, d *configsync.Driver, key client.ObjectKey) (string, error) {
	export := new(v1.ConfigExport)
	err := d.Live.Get(ctx, key, export)
	if client.IgnoreNotFound(err) != nil {
		return "", err
	}
	if err != nil || export.DeletionTimestamp != nil {
		c.readers.leave(ctx, key)
		return "", nil
	}
	p := &pass{driver: d, readers: &c.readers}
	o := &observed{export: export, now: time.Now(), mayRestart: c.mayRestart, period: d.Period}
	p.openStore(ctx, o)
	reason, wait, err := p.sync(ctx, o)
	if wait != never {
		d.Enqueue(key, wait)
	}
	return reason, err
}

// sync returns the reason of Ready, and the time until the next pass.
func (p *pass) sync(ctx context.Context, o *observed) (reason string, wait time.Duration, _ error) {
	if err := p.observe(ctx, o); err != nil {
		return "", never, err
	}
	return p.act(ctx, o, decide(o))
}
