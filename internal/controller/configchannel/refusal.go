package configchannel

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// The store refuses the start of a rollout that would harm readers. A dry run finds that in advance, so that the
// status reports it even while the keys wait for something else.

// readRefusal sets Refusal, if the keys still need a rollout. It ignores any other error, which must not stop the
// checks of a running rollout, and which the start itself would report.
func (r *reconciler) readRefusal(ctx context.Context) {
	o := &r.observed
	o.Refusal = decision.Refusal{}
	r.forceDigest = ""
	if !o.MayStart() {
		return
	}
	options := store.StartOptions{
		ChannelWriteOptions: store.ChannelWriteOptions{Prefix: o.Resource.Spec.Prefix},
		Revision:            o.Keys.Revision,
		Layers:              r.startLayers(),
		Revert:              slices.Contains(o.Status.StableDigests, o.Keys.Digest),
	}
	err := r.store.CheckRollout(r.withOverrides(ctx), r.store.Namespace, o.Resource.Name, options)
	r.observeRefusal(r.ignoreEmptyLayers(err))
}

// ignoreEmptyLayers removes from a start's error the harms of the layers that the channel's ConfigSet leaves empty. If
// no other harm remains, it sets forceDigest, and returns nil.
func (r *reconciler) ignoreEmptyLayers(err error) error {
	refusal, ok := errors.AsType[*store.Error](err)
	if !ok || len(refusal.Harms) == 0 {
		return err
	}
	var empty []string
	// A missing or broken annotation lists no layer.
	_ = json.Unmarshal([]byte(r.observed.Resource.Annotations[v1.AnnotationEmptyLayers]), &empty)
	refusal.Harms = slices.DeleteFunc(refusal.Harms, func(harm store.Harm) bool {
		return harm.Rule == remedy.RuleEmptyLayer && slices.Contains(empty, harm.Key)
	})
	if len(refusal.Harms) > 0 {
		return refusal
	}
	r.forceDigest = refusal.Digest
	return nil
}

// withOverrides returns the context for a start. A protected chart must deploy whatever plain Helm would.
func (r *reconciler) withOverrides(ctx context.Context) context.Context {
	if r.observed.Keys.IsProtected {
		return store.WithForce(ctx)
	}
	if r.forceDigest != "" {
		return store.WithForceDigest(ctx, r.forceDigest)
	}
	return configsync.WithAnnotatedForce(ctx, r.observed.Resource)
}

// observeRefusal sets Refusal, and reports whether the error of a start or its dry run is one.
func (r *reconciler) observeRefusal(err error) bool {
	if !errors.Is(err, store.CodeHarmful) && !errors.Is(err, store.CodeSchema) {
		return false
	}
	r.observed.Refusal = decision.Refusal{
		Message:       configsync.Explain(err).Message,
		HasEmptyLayer: configsync.BreaksRule(err, remedy.RuleEmptyLayer),
	}
	spansLayers := errors.Is(err, store.CodeSchema) ||
		configsync.BreaksRule(err, remedy.RuleMerge, remedy.RuleLostSection, remedy.RuleRenamed)
	if spansLayers && r.observed.Keys.HasSeveralSets {
		r.observed.Refusal.Grace = configsync.CommitPeriods * r.observed.Quiet
	}
	return true
}
