package configset

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"path"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/writereason"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/internal/exchange"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// This file reads an import's files from its source, the channel that it names, and refuses the files that must not
// be copied. The ConfigSet reads with its own permissions.

// renderOptions returns the request for an import's stable files. It sorts the keys, because a rollout groups only
// the readers with equal requests.
func renderOptions(spec v1.Import) store.RenderOptions {
	keys := slices.Sorted(slices.Values(spec.Keys))
	return store.RenderOptions{
		Channel: spec.Channel, Format: store.FormatTree, Keys: store.Keys(keys...),
		Optional: store.Optional(store.AnyName), // putsOf names a missing file.
	}
}

// readRelease renders an import's files, and compares them with the stored keys. An error that a retry may end is
// returned, and any other becomes the release's failure.
func (o *observed) readRelease(
	ctx context.Context, s *configsync.Store, spec v1.Import, options store.RenderOptions,
) (sourceRelease, error) {
	var release sourceRelease
	var sensitive store.Sensitive
	doc, err := s.Render(store.WithSensitive(ctx, &sensitive), spec.Namespace, options)
	if err == nil {
		release.name = cmp.Or(doc.Release, options.Release)
		release.message = writereason.Import(release.name,
			writereason.Source{Namespace: spec.Namespace, Channel: spec.Channel})
		release.etag = doc.ETag
		err = o.refuseChain(spec, doc.Layers)
	}
	if err == nil {
		release.puts, err = o.putsOf(spec, doc)
	}
	if err == nil && sensitive.Any() {
		err = o.refuseLeak(ctx, s, spec, doc.Sources, &sensitive)
	}
	if errors.Is(err, store.CodeChannelHeld) {
		o.awaitsSource = true // A hold may last until a person acts, so the status must show it.
	} else if isTransient(err) {
		return release, err
	}
	release.failure = o.explainSourceError(spec, err)
	release.isStored = err == nil && len(o.changedBy(release.puts)) == 0
	return release, nil
}

// isTransient reports whether an error says nothing about an import, because the next attempt may succeed.
func isTransient(err error) bool {
	return errors.Is(err, store.ErrChanged) || configsync.Explain(err).Reason == v1.ReasonStoreUnavailable
}

// explainSourceError adds the remedy to an error of reading an import's files. It returns the zero value for nil.
func (o *observed) explainSourceError(spec v1.Import, err error) configsync.ConditionReason {
	failure := configsync.Explain(err)
	switch {
	case failure.Reason == v1.ReasonForbidden:
		// The store doesn't reveal to a caller without permission whether the channel exists.
		return configsync.Reasonf(failure.Reason, "The channel doesn't exist, has no layers, or may not be read. Correct spec.imports, "+
			`or ask an admin to add this rule to store namespace %s, with the channel's layers as keys: {who: ["configsets:%s"], may: [read], keys: [...]}`,
			spec.Namespace, o.set.Namespace)
	case errors.Is(err, store.CodeNoChannel):
		return configsync.Reasonf(failure.Reason, "The channel doesn't exist, or has no layers. Correct spec.imports, or ask the source's team to set spec.layers.")
	case errors.Is(err, store.CodeNotFound):
		return fileMissing(spec.Keys[0])
	}
	return failure
}

func fileMissing(name string) configsync.ConditionReason {
	return configsync.Reasonf(reasonFileMissing, "The source's layers have no file %q. Correct spec.imports, or ask the source's team to add the file.", name)
}

// putsOf returns the operations that store the files of a rendered tree under an import's keys.
func (o *observed) putsOf(spec v1.Import, doc *store.Document) (puts []store.Operation, _ error) {
	files, err := store.DecodeTree(doc.Bytes)
	if err != nil {
		return nil, configsync.Reasonf(v1.ReasonRenderFailed, "The source's files are unreadable: %v", err)
	}
	for _, name := range spec.Keys {
		i := slices.IndexFunc(files, func(file store.TreeFile) bool { return file.Path == name })
		if i < 0 {
			return nil, fileMissing(name)
		}
		puts = append(puts, store.Operation{
			Op:    store.OpPut,
			Key:   importedKey(o.set, spec, name),
			Value: files[i].Bytes,
			Type:  exchange.GuessType(name, files[i].Bytes),
		})
	}
	return puts, nil
}

// changedBy returns the puts that would change a stored key.
func (o *observed) changedBy(puts []store.Operation) []store.Operation {
	return slices.DeleteFunc(slices.Clone(puts), func(put store.Operation) bool {
		stored, exists := o.storedImports[put.Key]
		return exists && stored.Type == put.Type && bytes.Equal(stored.Value, put.Value)
	})
}

// refuseLeak returns an error if a sensitive file would be copied to a key that isn't sensitive. sources are the keys
// from which the files were merged.
func (o *observed) refuseLeak(
	ctx context.Context, s *configsync.Store, spec v1.Import, sources []string, sensitive *store.Sensitive,
) error {
	for _, name := range spec.Keys {
		isSensitiveSource := func(source string) bool {
			return path.Base(source) == name && sensitive.Covers(spec.Namespace, source)
		}
		if !slices.ContainsFunc(sources, isSensitiveSource) {
			continue
		}
		key := importedKey(o.set, spec, name)
		isSensitive, err := isSensitiveKey(ctx, s, key)
		if err != nil {
			return err
		}
		if !isSensitive {
			return configsync.Reasonf(v1.ReasonKeyNotSensitive, "File %q is sensitive, but key %q is under no sensitive prefix. %s",
				name, key, markSensitiveAdvice(s, key))
		}
	}
	return nil
}

// refuseChain returns an error if a ConfigSet imports one of the source's files itself. Without chains, there are no
// cycles. It checks each of the source's layers, and not only those that have the file, because a cycle is declared
// before its key is in a release.
func (o *observed) refuseChain(spec v1.Import, layers []string) error {
	isSourceKey := func(key string) bool {
		folder, name := path.Split(key)
		return slices.Contains(layers, folder) && slices.Contains(spec.Keys, name)
	}
	for i := range o.allSets {
		other := &o.allSets[i]
		if other.UID == o.set.UID {
			other = o.set // The cache may be behind.
		}
		// Only an owner writes keys. If others counted, any team could stop an import by naming the source's prefix.
		mayWrite := other == o.set || other.Status.ClusterID == o.clusterID
		if !mayWrite || !o.isInSourceNamespace(spec, other, other.Spec.Cluster, other.Spec.Namespace) {
			continue
		}
		keys := importedKeys(other, other.Spec.Imports...)
		if at := slices.IndexFunc(keys, isSourceKey); at >= 0 {
			return configsync.Reasonf(v1.ReasonDataInvalid, "The source's key %q is imported itself. Import the file from its origin.", keys[at])
		}
	}
	return nil
}

// isInSourceNamespace reports whether a resource names the ConfigSet's cluster, and the store namespace of an import's
// source.
func (o *observed) isInSourceNamespace(
	spec v1.Import, other client.Object, cluster v1.ClusterReference, namespace string,
) bool {
	sameCluster := configsync.ClusterKey(other, cluster) == configsync.ClusterKey(o.set, o.set.Spec.Cluster)
	return sameCluster && cmp.Or(namespace, other.GetNamespace()) == spec.Namespace
}

// checkSourceCaughtUp returns a transient error until the source's ConfigChannel has caught up with a restored store.
// Until then, the source may serve a release that was withdrawn or undone after the backup. Other readers wait for
// that at the store, but the store must let ConfigSets read at once.
func (o *observed) checkSourceCaughtUp(ctx context.Context, cache client.Reader, spec v1.Import) error {
	var all v1.ConfigChannelList
	if err := cache.List(ctx, &all, client.UnsafeDisableDeepCopy); err != nil {
		return err
	}
	for i := range all.Items {
		channel := &all.Items[i]
		status := &channel.Status
		isNamed := channel.Name == spec.Channel
		if !isNamed || !o.isInSourceNamespace(spec, channel, channel.Spec.Cluster, channel.Spec.Namespace) {
			continue
		}
		isRefused := readyReason(channel) == v1.ReasonForbidden || readyReason(channel) == v1.ReasonNamespaceNotAllowed
		canCorrect := status.ClusterID != "" && status.Rollout != nil && channel.DeletionTimestamp == nil && !isRefused
		if canCorrect && status.CaughtUpClusterID != o.clusterID {
			return configsync.Reasonf(v1.ReasonStoreUnavailable, "The source's ConfigChannel hasn't caught up with the restored store yet.")
		}
	}
	return nil
}
