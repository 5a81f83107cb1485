package gate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/releasename"
	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/withdrawn"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file makes room for the release that a start generates.

// makeRoomAndGenerate deletes a channel's surplus releases, and generates one of the keys at a revision. The channel
// gives up its recently withdrawn releases only if the new one doesn't fit otherwise, and does fit then.
func (c *Call) makeRoomAndGenerate(
	ctx context.Context, view *config.View, queryPrefix string, channel *config.Channel, revision uint64,
) (config.ReleaseRef, error) {
	namespace := c.request.Namespace
	next := config.MakeRelease{
		Namespace: namespace,
		Name:      releasename.Plain(channel.Name, revision),
		Revision:  revision,
		Prefix:    channel.Policy.Prefix,
		Layers:    config.JoinLayers(channel.Policy.Layers),
	}
	attempt := func(surplus []*config.Release) (config.ReleaseRef, error) {
		if err := c.deleteReleases(ctx, surplus); err != nil {
			return config.ReleaseRef{}, err
		}
		return c.generateRelease(ctx, channel.Name, next)
	}
	strict := rollout.RetentionOf(view, namespace)
	sparing := strict
	if strict.PerChannel < rollout.KeptReleases {
		for _, reversal := range withdrawn.ReversalsOf(view, namespace, channel) {
			sparing.Reversed = append(sparing.Reversed, reversal.Release())
		}
	}
	release, refusal := attempt(c.surplusOf(view, queryPrefix, channel, sparing))
	lacksRoom := errors.Is(refusal, config.ErrQuota) || errors.Is(refusal, config.ErrTooMany)
	if !lacksRoom {
		return release, refusal
	}
	surplus := c.surplusOf(view, queryPrefix, channel, strict)
	shortfall, err := c.measureShortfall(ctx, next, surplus)
	switch {
	case err != nil:
		return config.ReleaseRef{}, refusal
	case shortfall.MissingBytes <= 0 && len(sparing.Reversed) > 0:
		return attempt(surplus)
	case shortfall.MissingBytes > 0 && shortfall.UnusedBytes > 0:
		return config.ReleaseRef{}, &ShortfallError{Shortfall: shortfall, refusal: refusal}
	}
	return config.ReleaseRef{}, refusal
}

// surplusOf returns the old generated releases that give way to a channel's next one. If the namespace is at its
// limit, rollout.Surplus also offers releases of the other channels under queryPrefix. Deleting those takes the
// write permission on all of queryPrefix, so they are skipped if the caller was admitted only for this channel's
// folders.
func (c *Call) surplusOf(
	view *config.View, queryPrefix string, channel *config.Channel, keep rollout.Retention,
) []*config.Release {
	namespace := c.request.Namespace
	// c.needs holds the permissions that AuthorizeChannel has checked.
	admittedByPrefix := slices.Equal(c.needs, needsOnPrefixes(namespace, access.Write, queryPrefix))
	surplus := rollout.Surplus(channel, queryPrefix, view.Releases(namespace), view.Channels(namespace), keep)
	return slices.DeleteFunc(surplus, func(old *config.Release) bool {
		isOfThisChannel := releasename.ChannelOf(old.Name, old.Revision) == channel.Name
		return !isOfThisChannel && !admittedByPrefix
	})
}

func (c *Call) deleteReleases(ctx context.Context, releases []*config.Release) error {
	namespace := c.request.Namespace
	for _, old := range releases {
		_, err := c.DeleteRelease(ctx, config.DeleteRelease{Namespace: namespace, Name: old.Name, Within: old.Prefix})
		// Meanwhile, another request may have deleted the release, or begun to serve it.
		if err != nil && !errors.Is(err, config.ErrNoRelease) && !errors.Is(err, config.ErrReleaseInUse) {
			return err
		}
	}
	return nil
}

// measureShortfall returns by how many bytes the next release exceeds a quota once the surplus releases are deleted,
// and how many bytes the operator could free. The operator can't compute these numbers: releases share versions, and a
// ConfigChannel may lack the permission to read the quotas' usage.
func (c *Call) measureShortfall(
	ctx context.Context, next config.MakeRelease, surplus []*config.Release,
) (client.Shortfall, error) {
	if err := c.gate.shortfalls.Acquire(ctx, 1); err != nil {
		return client.Shortfall{}, err
	}
	defer c.gate.shortfalls.Release(1)
	view := c.gate.store.Current()
	missing, err := view.ReleaseShortfall(next, c.author(), surplus)
	unused := c.unusedByOperator(view)
	if err != nil || len(unused) == 0 {
		return client.Shortfall{MissingBytes: missing}, err
	}
	stillMissing, err := view.ReleaseShortfall(next, c.author(), slices.Concat(surplus, unused))
	return client.Shortfall{MissingBytes: missing, UnusedBytes: missing - stillMissing}, err
}

// unusedByOperator returns the releases that the operator has generated, that no channel serves, retries or can
// return to, and that the caller may delete.
func (c *Call) unusedByOperator(view *config.View) []*config.Release {
	namespace := c.request.Namespace
	used := map[config.ReleaseRef]bool{}
	for _, channel := range view.Channels(namespace) {
		used[channel.Stable] = true
		used[channel.Previous] = true
		used[channel.Rollout.Release] = true
	}
	return slices.DeleteFunc(slices.Clone(view.Releases(namespace)), func(r *config.Release) bool {
		if used[r.Ref()] || !strings.HasPrefix(r.Author, remedy.ConfigChannelAuthor) {
			return true
		}
		return c.worstDecision(needsOnPrefixes(namespace, access.Write, r.Prefix)) == denied
	})
}

// ShortfallError is a quota's rejection of a rollout's release, where deleting unused releases would free some bytes.
type ShortfallError struct {
	client.Shortfall
	refusal error
}

// Error returns the message with the byte counts. The operator of 0.13.0 parses them.
func (e *ShortfallError) Error() string {
	return fmt.Sprintf("%v; the release needs %d more bytes, and deleting the operator's unused releases would free %d",
		e.refusal, e.MissingBytes, e.UnusedBytes)
}

func (e *ShortfallError) Unwrap() error { return e.refusal }
