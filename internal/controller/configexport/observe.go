package configexport

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// openStore sets the pass's source, or o.storeErr. An export of live keys also gets a watch of them.
func (p *pass) openStore(ctx context.Context, o *observed) {
	spec := &o.export.Spec
	var watched []string
	if !o.paused() && spec.Source.Release == "" && spec.Source.Channel == "" {
		watched = layersOf(&spec.Source)
	}
	s, err := p.driver.Open(ctx, o.export, spec.Source.Namespace, watched...)
	if o.toSecret() {
		var keyErr error
		o.digestKey, keyErr = p.driver.DigestKey(ctx, o.export)
		err = cmp.Or(err, keyErr)
	}
	if err != nil {
		o.storeErr = err
		return
	}
	o.level = s.Level
	p.source = &storeSource{store: s, spec: *spec, reader: "configexport:" + o.key().String()}
}

// observe fills o. An error of Kubernetes ends the pass, and one of the store is part of the observation.
func (p *pass) observe(ctx context.Context, o *observed) error {
	if err := p.readObjects(ctx, o); err != nil {
		return err
	}
	if !o.paused() && o.storeErr == nil && o.mayRestart {
		o.workloads = readWorkloads(ctx, p.driver.Live, o.export)
	}
	if err := p.readTrials(ctx, o); err != nil {
		return err
	}
	// The question to the channel precedes the read of the stable release, which is therefore never older than the answer.
	if o.hindrance() == unhindered {
		if err := p.readPods(ctx, o); err != nil {
			return err
		}
		if o.givesVerdict() {
			p.askChannel(ctx, o)
		}
	}
	o.stable = p.readStable(ctx, o)
	if o.rollout.reply.Candidate {
		o.rollout.candidate = p.readRelease(ctx, o, o.rollout.reply.Release)
	}
	o.sensitive = p.seen.Prefixes()
	return nil
}

// readObjects reads the export's object, and the one of the other kind if the export may own it.
func (p *pass) readObjects(ctx context.Context, o *observed) (err error) {
	if _, known := targets[o.target().kind]; !known {
		return fmt.Errorf("this operator doesn't know target %s; upgrade it", o.export.Spec.Target)
	}
	o.object, err = p.readObject(ctx, o.key(), o.target().kind)
	if err != nil {
		return err
	}
	if !o.toSecret() && o.export.Status.SecretName == "" {
		return nil // The export has no Secret, and may lack the right to read one.
	}
	other, err := p.readObject(ctx, o.key(), o.target().other)
	o.oldTargetRemains = o.owns(other)
	return err
}

// readObject returns nil if the object doesn't exist.
func (p *pass) readObject(ctx context.Context, key client.ObjectKey, kind v1.ExportTarget) (client.Object, error) {
	object := targets[kind].empty()
	if err := p.driver.Live.Get(ctx, key, object); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	return object, nil
}

// readTrials lists the export's ReplicaSets, if it may have any.
func (p *pass) readTrials(ctx context.Context, o *observed) error {
	wanted := o.export.Spec.Rollout != nil && o.mayRestart
	if !wanted && o.export.Status.Rollout == nil {
		return nil
	}
	var sets appsv1.ReplicaSetList
	err := p.driver.Live.List(ctx, &sets, client.InNamespace(o.export.Namespace), client.MatchingLabels{v1.LabelTrial: o.export.Name})
	if apierrors.IsForbidden(err) {
		o.rollout.forbidden = true
		return nil
	}
	o.rollout.sets = slices.DeleteFunc(sets.Items, func(set appsv1.ReplicaSet) bool { return !o.owns(&set) || set.DeletionTimestamp != nil })
	return err
}

// readPods observes the pods of each workload. A workload that it can't read must not look absent.
func (p *pass) readPods(ctx context.Context, o *observed) error {
	listed := map[types.UID]bool{} // Selectors may overlap.
	for _, name := range o.export.Spec.Restart {
		w := o.workloads[name]
		if w.unread {
			return fmt.Errorf("read %s %s: %w", name.Kind, name.Name, w.err)
		}
		if w.missing || w.err != nil {
			continue // Ready names it.
		}
		sets, pods, err := p.listPods(ctx, o.export.Namespace, name, w)
		if err != nil {
			return fmt.Errorf("list the pods of %s %s: %w", name.Kind, name.Name, err)
		}
		o.rollout.workloads = append(o.rollout.workloads, trial.Observe(o.export, w.object, sets, pods))
		for _, pod := range pods {
			if !listed[pod.UID] {
				listed[pod.UID] = true
				o.rollout.pods = append(o.rollout.pods, pod)
			}
		}
	}
	return nil
}

// listPods returns the pods that a workload's selector matches, and for a Deployment the ReplicaSets too.
func (p *pass) listPods(ctx context.Context, namespace string, name v1.Workload, w workload) ([]appsv1.ReplicaSet, []corev1.Pod, error) {
	labels, _ := w.pods()
	if labels == nil {
		return nil, nil, nil
	}
	selector, err := metav1.LabelSelectorAsSelector(labels)
	if err != nil {
		return nil, nil, err
	}
	matching := &client.ListOptions{Namespace: namespace, LabelSelector: selector}
	var sets appsv1.ReplicaSetList
	if name.Kind == "Deployment" {
		if err := p.driver.Live.List(ctx, &sets, matching); err != nil {
			return nil, nil, err
		}
	}
	var pods corev1.PodList
	err = p.driver.Live.List(ctx, &pods, matching)
	return sets.Items, pods.Items, err
}

// readStable reads the content that the spec names. A paused export reads nothing.
func (p *pass) readStable(ctx context.Context, o *observed) reading {
	source := &o.export.Spec.Source
	if o.paused() || o.storeErr != nil {
		return reading{failure: explain(o.storeErr, source, p.seen.Any())}
	}
	stable := p.readRelease(ctx, o, "")
	// Only content that lacks something needs to know of an undo, which costs another request.
	if source.Channel != "" && stable.failure.Reason == "" && o.missingSource(stable).Reason != "" {
		stable.undone = p.source.undone(ctx)
	}
	return stable
}

func (p *pass) readRelease(ctx context.Context, o *observed, release string) reading {
	c, err := p.source.read(store.WithSensitive(ctx, &p.seen), release)
	return reading{content: c, failure: explain(err, &o.export.Spec.Source, p.seen.Any())}
}
