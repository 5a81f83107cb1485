package configexport

import (
	"context"
	"fmt"
	"maps"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/verdict"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// approversTimeout limits how long a store that doesn't respond delays a seed. It is each export's share of
// reconcileTimeout, less the time for the seed itself.
const approversTimeout = 4 * time.Second

// chooseSeed returns the original's content, unless that is a change that the channel's approvers must approve. It
// then returns the content that the export last delivered, and the change follows by its rollout. Waiting for the
// approval instead would leave the new template's pods without a copy.
//
// A return to delivered content needs no approval, like an undo. Nor does the content of a first install, whose
// channel has no release yet.
func (r *reconciler) chooseSeed(ctx context.Context, o *observed) (files, error) {
	status := &o.export.Status
	original := o.digestOf(o.original)
	if original == "" || original == status.Digest || verdict.HasWorked(status, original) {
		return filesOf(o.original), nil
	}
	rollout, err := r.readChannelRollout(ctx, o)
	isNew := status.Digest == ""
	switch {
	case err != nil, !rollout.Guarded, isNew && rollout.Stable == "":
		return filesOf(o.original), err
	case isNew:
		return r.link(o).chooseFirstSeed(ctx, o)
	}
	recorded, err := r.readRecordedCopy(ctx, o)
	if err != nil {
		return nil, fmt.Errorf("read the previous copy: %w", err)
	}
	if o.digestOf(recorded) != status.Digest {
		return nil, configsync.Reasonf(v1.ReasonSourceEmpty,
			"The change of ConfigMap %s needs approval, and the copy with the approved content was deleted or edited. "+
				"Roll the deploy back, which repairs that copy, and deploy again.", o.export.Spec.CopyOf)
	}
	return filesOf(recorded), nil
}

// chooseFirstSeed is chooseSeed for a new export of a channel with approvers and a release, as for an added or renamed
// ConfigMap. Without approved content, the export creates no copy, and new pods wait for it. On an empty copy, they
// might get ready with their defaults, and replace the old pods.
func (l *storeLink) chooseFirstSeed(ctx context.Context, o *observed) (files, error) {
	original := filesOf(o.original)
	if o.hasWritten(o.object) && !o.objectDiffers(original) {
		return original, nil // An earlier export has left that content, as before a rename that is now rolled back.
	}
	stable := l.readStable(ctx, o)
	o.sensitive = l.sensitive.Prefixes()
	switch {
	case o.wouldExposeSecrets():
		return nil, o.sensitiveKeysProblem()
	case o.contentProblem(stable).Reason != "":
		return nil, o.contentProblem(stable)
	case len(stable.content.files) > 0 || len(original) == 0:
		return stable.content.files, nil
	}
	// The rollout may need this export's verdict, so the copy can't wait for the rollout's end.
	rollout := l.source.lastRollout(ctx)
	isApproved := rollout.State == store.RolloutRunning && !rollout.AwaitsApproval
	if isApproved && maps.Equal(l.readRelease(ctx, o, rollout.Release).content.files, original) {
		return original, nil
	}
	return nil, configsync.Reasonf(v1.ReasonAwaitingApproval,
		"No approved release of channel %s has the keys of ConfigMap %s, so new pods wait for its copy. Have their rollout approved, or roll the deploy back.",
		o.export.Spec.Source.Channel, o.export.Spec.CopyOf)
}

// readChannelRollout returns status.rollout of the export's ConfigChannel, which is also known in an outage.
//
// Without that status, it fills in Guarded and Stable from the store, because a reinstalled chart's channel may already
// have approvers. If the store doesn't respond either, the result is the zero value: a first install looks the same,
// and its pods must start without the store.
func (r *reconciler) readChannelRollout(ctx context.Context, o *observed) (v1.ChannelRollout, error) {
	key := client.ObjectKey{Namespace: o.export.Namespace, Name: o.export.Spec.Source.Channel}
	var channel v1.ConfigChannel
	if err := r.driver.Untracked().Get(ctx, key, &channel); client.IgnoreNotFound(err) != nil {
		return v1.ChannelRollout{}, fmt.Errorf("read ConfigChannel %s: %w", key.Name, err)
	}
	if channel.Status.Rollout != nil {
		return *channel.Status.Rollout, nil
	}
	if o.storeErr != nil {
		return v1.ChannelRollout{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, approversTimeout)
	defer cancel()
	stored := r.link(o).source.readChannel(ctx)
	return v1.ChannelRollout{Guarded: len(stored.Policy.Approvers) > 0, Stable: stored.Stable}, nil
}
