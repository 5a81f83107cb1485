package configchannel

import (
	"context"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/exportmeta"
	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// An export with spec.templateHash seeds a new pod template's copy straight from the original ConfigMap, ahead of the
// channel. The store compares only releases, and would bake a change that every pod already has. This file detects
// that case.

// channelBehindSeed returns the channel of a ConfigExport whose seed awaits a release, or "".
func channelBehindSeed(object client.Object) string {
	export, _ := object.(*v1.ConfigExport)
	if export.Spec.TemplateHash == "" || !export.Status.AwaitsRelease {
		return ""
	}
	return export.Spec.Source.Channel
}

// copiesHaveKeys reports whether a rollout of the keys would change nothing for any reader, because of such seeds.
func (r *reconciler) copiesHaveKeys(ctx context.Context) (bool, error) {
	o := &r.observed
	if o.Channel == nil || (o.MatchesStable && !hasRunningRollout(o.Channel)) {
		return false, nil
	}
	exports, err := listExports(ctx, r.driver.ListCached, o.Resource)
	if err != nil {
		return false, err
	}
	exports = slices.DeleteFunc(exports, func(export v1.ConfigExport) bool {
		isUnusedCopy := export.Spec.CopyOf != "" && export.Status.Unused
		isCurrent := export.Status.ObservedGeneration == export.Generation
		return export.Spec.Source.Channel != o.Resource.Name || (isUnusedCopy && isCurrent)
	})
	isSeeded := func(export v1.ConfigExport) bool { return channelBehindSeed(&export) != "" }
	if !slices.ContainsFunc(exports, isSeeded) {
		return false, nil
	}
	for i := range exports {
		hasKeys, err := r.copyHasKeys(ctx, &exports[i])
		if !hasKeys {
			return false, err
		}
	}
	return r.allReadersAreExports(ctx), nil
}

// copyHasKeys reports whether an export's copy equals the keys at Keys.Revision. A candidate in the copy doesn't
// count, because its last bake must go on.
func (r *reconciler) copyHasKeys(ctx context.Context, export *v1.ConfigExport) (bool, error) {
	status := &export.Status
	prefix := export.Spec.Source.Prefix
	isComparable := export.Spec.CopyOf != "" && strings.HasPrefix(prefix, r.observed.Resource.Spec.Prefix)
	mayRunCandidate := status.Rollout != nil && status.Rollout.SharedTime != nil
	if !isComparable || mayRunCandidate || status.ObservedGeneration != export.Generation {
		return false, nil
	}
	options := store.ListOptions{Prefix: prefix, Values: true}
	options.Revision = r.observed.Keys.Revision
	files := map[string]string{}
	size := 0
	for entry, err := range r.store.Entries(ctx, r.store.Namespace, options) {
		if err != nil || size > v1.MaxConfigBytes {
			return false, err
		}
		name := strings.TrimPrefix(entry.Key, prefix)
		files[name] = string(entry.Value)
		size += len(name) + len(entry.Value)
	}
	return exportmeta.Digest(files) == status.Digest, nil
}

// allReadersAreExports reports whether the channel is known to have no other reader, such as an agent.
func (r *reconciler) allReadersAreExports(ctx context.Context) bool {
	resource := r.observed.Resource
	options := store.ReadersOptions{Prefix: resource.Spec.Prefix, Channel: resource.Name, Limit: decision.MaxReaders}
	page, err := r.store.Readers(ctx, r.store.Namespace, options)
	if err != nil || !page.Complete || page.Next != "" {
		return false
	}
	return !slices.ContainsFunc(page.Readers, func(reader store.Reader) bool { return reader.Kind != store.KindExport })
}
