package gate

import (
	"context"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/pending"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file lists the channels of all namespaces. Every open console repeats that request, so a page costs one call to
// the leader, and compares keys only for the channels that have changed.

const (
	// maxComparedKeys ends a page early, once it has compared releases with that many keys.
	maxComparedKeys = 50_000
	// tableStartDelay is how long a new leader may take to create its table of readers. The members queue their
	// reports meanwhile, so none is lost.
	tableStartDelay = 500 * time.Millisecond
)

// ChannelQuery selects a page of channels.
type ChannelQuery struct {
	// Namespace and Name, unless empty, select the channels that have them. Prefix is as in CanSee.
	Namespace, Name, Prefix string
	// AfterNamespace and AfterName are the last channel of the previous page.
	AfterNamespace, AfterName string
	Limit                     int
}

// selects reports whether a channel passes the query's filters, and follows its previous page.
func (q *ChannelQuery) selects(namespace string, channel *config.Channel) bool {
	follows := namespace > q.AfterNamespace || (namespace == q.AfterNamespace && channel.Name > q.AfterName)
	hasNamespace := q.Namespace == "" || q.Namespace == namespace
	hasName := q.Name == "" || q.Name == channel.Name
	return follows && hasNamespace && hasName && ChannelExtent(channel).isSelectedBy(q.Prefix)
}

// isSelectedBy reports whether the extent's prefix, or one of its layers, lies under queryPrefix.
func (e Extent) isSelectedBy(queryPrefix string) bool {
	return e.hasLayerIn(queryPrefix) || strings.HasPrefix(e.Prefix, queryPrefix)
}

// ChannelSummary is a channel with its condition.
type ChannelSummary struct {
	Namespace string
	Channel   *config.Channel
	// PendingKeys counts the live keys that differ from the running rollout's candidate, or else from the stable
	// release. It is 0 before the first release.
	PendingKeys int
	// PendingLayers is set if the channel's layers (the prefixes that it rolls out) differ from the layers that the
	// same release recorded. It is a flag, not a list of the differences. A list could name a layer that the channel no
	// longer has, and the caller's permission was checked only for the current layers.
	PendingLayers bool
	// Readers is nil if the leader didn't answer.
	Readers *readertable.Summary
}

// ChannelPage is a page of channels, sorted by namespace and name.
type ChannelPage struct {
	View     *config.View
	Channels []ChannelSummary
	// More is set if another page follows.
	More bool
}

// Channels returns a page of the channels that the caller may see.
func (c *Call) Channels(
	ctx context.Context, q ChannelQuery, readOpts config.ReadOptions,
) (ChannelPage, config.Standing, error) {
	view, meta, err := c.viewIfAnyReadable(ctx, "", readOpts)
	if err != nil {
		return ChannelPage{}, meta, err
	}
	page := ChannelPage{View: view}
	comparedKeys := 0
	for namespace, channel := range view.AllChannels {
		if !q.selects(namespace, channel) || !c.maySeeChannel(namespace, channel) {
			continue
		}
		if len(page.Channels) == q.Limit || comparedKeys >= maxComparedKeys {
			page.More = true
			break
		}
		pendingKeys, compared := c.gate.pendingCounts.Count(view, namespace, channel)
		comparedKeys += compared
		page.Channels = append(page.Channels, ChannelSummary{
			Namespace:     namespace,
			Channel:       channel,
			PendingKeys:   pendingKeys,
			PendingLayers: pending.HasLayers(view, namespace, channel),
		})
	}

	policy := c.policy
	c.addReaders(ctx, &page)
	if err := c.accessErrorOr(nil); err != nil {
		return ChannelPage{}, meta, err
	}
	if c.policy != policy {
		// The rules changed during the wait for the leader, and the readers' counts may be newer than that.
		for i, summary := range page.Channels {
			if !c.maySeeChannel(summary.Namespace, summary.Channel) {
				page.Channels[i].Readers = nil
			}
		}
	}
	return page, meta, nil
}

// maySeeChannel reports whether the caller may read everything that a channel rolls out.
func (c *Call) maySeeChannel(namespace string, channel *config.Channel) bool {
	return c.mayReadAll(namespace, channel.Policy.Prefixes()...)
}

// addReaders asks the leader for the health of a page's channels. The page is useful without it, so a failure
// only leaves it out.
func (c *Call) addReaders(ctx context.Context, page *ChannelPage) {
	if c.gate.options.Readers == nil || len(page.Channels) == 0 {
		return
	}
	refs := make([]readertable.ChannelRef, len(page.Channels))
	for i, summary := range page.Channels {
		refs[i] = readertable.ChannelRef{
			Namespace: summary.Namespace,
			Name:      summary.Channel.Name,
			Stable:    summary.Channel.StableSince,
			Since:     earliestReader(page.View, summary.Namespace, summary.Channel).Add(tableStartDelay),
		}
	}
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	found, err := c.gate.options.Readers.List(ctx, readertable.Query{Summarize: refs})
	if err != nil || len(found.Summaries) != len(refs) {
		return
	}
	for i := range page.Channels {
		page.Channels[i].Readers = &found.Summaries[i]
	}
}

// earliestReader returns a time before which a channel had no readers. A reader needs a release, and a channel
// doesn't record its first, so the namespace's oldest release stands for it.
func earliestReader(view *config.View, namespace string, channel *config.Channel) time.Time {
	releases := view.Releases(namespace)
	if channel.Stable.Name == "" || len(releases) == 0 {
		return time.Now()
	}
	made := time.UnixMilli(int64(releases[0].TimeMillis))
	if made.After(time.Now()) {
		return time.Time{} // A clock was wrong, so the channel may have any age.
	}
	return made
}
