package configchannel

import (
	"context"
	"crypto/sha256"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// keys describes a channel's keys, without their values. For a sensitive key, Digest
// covers the revision, because a hash of the value could confirm a guess.
type keys struct {
	decision.Keys
	// writes is a hash of the keys' revisions.
	writes string
	// clusterID is that of their store.
	clusterID string
	// newestByOthers is the last write of an existing key that no ConfigSet made.
	newestByOthers uint64
}

// configSetAuthor starts the author of a ConfigSet's write.
const configSetAuthor = "configset:"

// areCommitAfter reports whether only ConfigSets have written since the keys were last quiet.
// A mere deletion shows no author. After a restore or the operator's start, ConfigSets catch up one by one.
func (k *keys) areCommitAfter(known *keys, quiet time.Duration) bool {
	onlySetsWrote := k.Newest > known.Revision && k.newestByOthers <= known.Revision
	wereWhole := known.Committed || k.Changed.Sub(known.Changed) >= quiet
	return k.clusterID == known.clusterID && onlySetsWrote && wereWhole
}

// readKeys reads the values only if a key was written or deleted since known.
func readKeys(
	ctx context.Context, s *configsync.Store, prefixes []string, known keys, quiet time.Duration,
) (keys, error) {
	now, err := scan(ctx, s, prefixes, false)
	if err != nil {
		return known, err
	}
	if now.writes == known.writes {
		known.Revision = now.Revision
		return known, nil
	}
	if now, err = scan(ctx, s, prefixes, true); err != nil {
		return known, err
	}
	now.Changed = time.Now()
	now.Committed = now.areCommitAfter(&known, quiet)
	return now, nil
}

// listAtOneRevision yields the entries under several prefixes. o.Standing receives their revision.
func listAtOneRevision(
	ctx context.Context, s *configsync.Store, prefixes []string, o store.ListOptions,
) iter.Seq2[*store.Entry, error] {
	return func(yield func(*store.Entry, error) bool) {
		first := o.Standing
		for _, o.Prefix = range prefixes {
			for entry, err := range s.Entries(ctx, s.Namespace, o) {
				if !yield(entry, err) {
					return
				}
			}
			o.ReadOptions = store.ReadOptions{Revision: first.Revision}
		}
	}
}

func scan(ctx context.Context, s *configsync.Store, prefixes []string, values bool) (k keys, _ error) {
	var standing store.Standing
	var seen store.Sensitive
	writes, content := sha256.New(), sha256.New()
	options := store.ListOptions{Values: values, ReadOptions: store.ReadOptions{Standing: &standing}}
	for entry, err := range listAtOneRevision(store.WithSensitive(ctx, &seen), s, prefixes, options) {
		if err != nil {
			return k, err
		}
		k.Count, k.Newest = k.Count+1, max(k.Newest, entry.Revision)
		if !strings.HasPrefix(entry.Author, configSetAuthor) {
			k.newestByOthers = max(k.newestByOthers, entry.Revision)
		}
		sensitive := seen.Covers(s.Namespace, entry.Key)
		_, _ = fmt.Fprintf(writes, "%q %d %t\n", entry.Key, entry.Revision, sensitive)
		if sensitive {
			_, _ = fmt.Fprintf(content, "%q at %d\n", entry.Key, entry.Revision)
		} else {
			_, _ = fmt.Fprintf(content, "%q %q %d %s\n", entry.Key, entry.Type, len(entry.Value), entry.Value)
		}
	}
	k.Revision, k.Digest = standing.Revision, fmt.Sprintf("%x", content.Sum(nil))
	k.clusterID = s.ClusterID
	k.writes = fmt.Sprintf("%s %s %x", s.ClusterID, s.Namespace, writes.Sum(nil))
	return k, nil
}
