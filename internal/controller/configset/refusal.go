package configset

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/internal/document/skipsyntax"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// The store refuses a write that would harm readers. This file says which writes of a ConfigSet override that, and when
// a refusal is final.

// withOverrides returns the context for a ConfigSet's writes.
func (o *observed) withOverrides(ctx context.Context) context.Context {
	patterns := slices.Clone(o.set.Spec.SkipSyntax)
	// The source's team has decided what its files look like, and only that team could correct them.
	for _, key := range importedKeys(o.set, importsOf(o.set)...) {
		patterns = append(patterns, skipsyntax.Literal(key))
	}
	return configsync.WithAnnotatedForce(store.WithSkipSyntax(ctx, patterns...), o.set)
}

// mustForce reports whether the ConfigSet's own write is no new change, or one that the store may not judge.
func (o *observed) mustForce() bool {
	status := &o.set.Status
	// A claim of the prefix resets AppliedGeneration, but leaves the revision of the last write.
	followsRestore := status.Revision != 0 && (status.AppliedGeneration == 0 || status.ClusterID != o.clusterID)
	// A protected chart must deploy whatever plain Helm would.
	_, isProtected := o.declared[o.set.Spec.Prefix+remedy.ProtectKey]
	// A deletion in several steps has intermediate states that nobody has declared.
	deletes := o.set.DeletionTimestamp != nil || o.exceedsOneTxn()
	return o.wasApplied(status) || followsRestore || isProtected || deletes
}

// isRevert reports whether the ConfigSet declares the keys as they were before its last write, as after git revert.
func (o *observed) isRevert(ctx context.Context, s *configsync.Store) bool {
	// A write that only deleted keys shows in the status alone, but so does a later change of a schema.
	lastWrites := []uint64{o.lastWrite(slices.Collect(maps.Keys(o.revisions))), uint64(o.set.Status.Revision)}
	return slices.ContainsFunc(slices.Compact(lastWrites), func(revision uint64) bool {
		return revision > 1 && o.wasDeclaredAt(ctx, s, revision-1)
	})
}

// wasDeclaredAt reports whether the prefix is known to have had exactly the declared keys at a revision.
func (o *observed) wasDeclaredAt(ctx context.Context, s *configsync.Store, revision uint64) bool {
	options := store.ListOptions{Prefix: o.set.Spec.Prefix, Values: true}
	options.Revision = revision
	count := 0
	for entry, err := range s.Entries(ctx, s.Namespace, options) {
		if err != nil {
			return false
		}
		put, isDeclared := o.declared[entry.Key]
		if !isDeclared || put.Type != entry.Type || !bytes.Equal(put.Value, entry.Value) {
			return false
		}
		count++
	}
	return count == len(o.declared)
}

// awaitsOtherLayer reports whether a refusal is recent, and concerns only merges with keys outside the prefix. Another
// ConfigSet of the same commit may be about to change those.
func (o *observed) awaitsOtherLayer(period time.Duration) bool {
	isForeign := func(key string) bool { return !strings.HasPrefix(key, o.set.Spec.Prefix) }
	isOwn := func(harm store.Harm) bool { return !slices.ContainsFunc(harm.Sources, isForeign) }
	if len(o.harms) == 0 || slices.ContainsFunc(o.harms, isOwn) {
		return false
	}
	if o.retries.refusedSince.IsZero() {
		o.retries.refusedSince = time.Now()
	}
	return time.Since(o.retries.refusedSince) < configsync.CommitPeriods*period
}
