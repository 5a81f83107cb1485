package consulapi

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

// This file serves reads with --channel. They return the channel's stable release, an immutable copy of a
// prefix's keys. If a rollout or its undo makes another release stable at revision 41, the channel's StableSince
// is 41, and clients get the Consul index 42.

const (
	// channelPoll is how often a blocking query reads its channel, which has no long poll.
	channelPoll = time.Second
)

// getStable serves a read from the channel's stable release. Every index in the reply comes from the revision at
// which that release became stable, so clients also see an undo as a change.
func (a *Adapter) getStable(ctx context.Context, q *request) (*reply, error) {
	// meta receives the staleness and leader status of the channel's read, which the reply's headers report.
	var meta client.Standing
	channel, err := a.currentChannel(ctx, q, &meta)
	if err != nil {
		return nil, err
	}
	// Block while the client already has the stable release.
	for consulIndexOf(channel) == q.index && time.Now().Before(q.deadline) {
		waitErr := a.waitWithinLimits(ctx, q, func(ctx context.Context) error { return a.awaitChannelMove(ctx, q, channel) })
		if endsRequest(waitErr) {
			return nil, waitErr
		}
		// After a change, a timeout or a temporary error, read the channel again.
		channel, err = a.currentChannel(ctx, q, &meta)
		if err != nil {
			return nil, err
		}
	}

	q.release = channel.Stable
	q.stableIndex = consulIndexOf(channel)
	found, err := a.readStableRelease(ctx, q, channel)
	if err != nil {
		return nil, err
	}
	found.meta = meta
	return found.reply(q, q.stableIndex), nil
}

// consulIndexOf returns the index of a channel's stable release. An index is a revision plus one.
func consulIndexOf(channel *client.Channel) uint64 { return channel.StableSince + 1 }

// currentChannel reads the channel at the request's consistency, and fills meta. With ?stale, it uses the member's
// local state, unless that state is older than the client's index.
func (a *Adapter) currentChannel(ctx context.Context, q *request, meta *client.Standing) (*client.Channel, error) {
	if q.stale {
		channel, err := a.findChannel(ctx, q, client.ReadOptions{Consistency: client.Local, Standing: meta})
		if err == nil && consulIndexOf(channel) >= q.index {
			return channel, nil
		}
	}
	return a.findChannel(ctx, q, client.ReadOptions{Standing: meta})
}

// readStableRelease reads the request's keys from q.release, which was stable when channel was read.
func (a *Adapter) readStableRelease(ctx context.Context, q *request, channel *client.Channel) (*snapshot, error) {
	found, err := a.read(ctx, q, client.ReadOptions{MinRevision: channel.StableSince})
	if errors.Is(err, client.CodeNoRelease) { // The release is gone, so another must be stable by now.
		return nil, channelMovedError(channel)
	}
	if err != nil {
		return nil, err
	}
	if len(channel.Policy.Approvers) == 0 {
		return found, nil
	}

	// The release was read by its name, and names can be reused. If another release has become stable meanwhile,
	// the name may now belong to content that was never approved.
	latest, err := a.findChannel(ctx, q, client.ReadOptions{MinRevision: channel.Revision})
	if err != nil {
		return nil, err
	}
	if latest.StableSince != channel.StableSince {
		return nil, channelMovedError(channel)
	}
	return found, nil
}

func channelMovedError(channel *client.Channel) error {
	return refuse(http.StatusServiceUnavailable, "channel %s has just moved; retry", channel.Name)
}

// findChannel returns the channel that --channel names. Listing channels needs the read permission on a prefix,
// and the caller may have it only on the channel's own prefix, which the adapter doesn't know. So findChannel
// tries each folder of the path, deepest first: for app/db/url, it tries app/db/, app/ and the whole namespace.
func (a *Adapter) findChannel(ctx context.Context, q *request, readOpts client.ReadOptions) (*client.Channel, error) {
	ctx, cancel := context.WithTimeout(ctx, a.options.Timeout)
	defer cancel()
	folder := q.key
	// Clients list app/db without a slash, so try that as a folder too.
	if q.isList && !q.isFolder() && !strings.HasSuffix(folder, ".") {
		folder += "/"
	}
	// A denial of the first folder concerns the requested path, and is passed on. A later denial means that no
	// folder which the caller may read has the channel.
	isFirstFolder := true
	for {
		folder = folder[:strings.LastIndexByte(folder, '/')+1]
		channel, err := a.readChannel(ctx, q, folder, readOpts)
		switch {
		case !isFirstFolder && errors.Is(err, client.CodeForbidden):
			return nil, refuse(http.StatusForbidden, "Permission denied: namespace %s has no channel %s with a prefix that the caller may read; "+
				"run conclave channel set, or allow read on the channel's whole prefix", q.namespace, a.options.Channel)
		case err != nil:
			return nil, err
		case channel != nil && channel.Stable != "":
			return channel, nil
		case channel != nil || folder == "":
			return nil, refuse(http.StatusServiceUnavailable, "namespace %s has no channel %s with a stable release; "+
				"run conclave channel set and conclave rollout start", q.namespace, a.options.Channel)
		}
		folder = strings.TrimSuffix(folder, "/") // The next round cuts it back to its parent.
		isFirstFolder = false
	}
}

// readChannel returns the adapter's channel if it lies under prefix, and otherwise nil. It lists the channels,
// because reading a single channel would ask the leader for the rollout's progress.
func (a *Adapter) readChannel(
	ctx context.Context, q *request, prefix string, readOpts client.ReadOptions,
) (*client.Channel, error) {
	channels, err := a.store.Channels(ctx, q.namespace, client.ChannelOptions{ReadOptions: readOpts, Prefix: prefix})
	if i := slices.IndexFunc(channels, func(c client.Channel) bool { return c.Name == a.options.Channel }); i >= 0 {
		return &channels[i], nil
	}
	return nil, err
}

// awaitChannelMove returns nil when the channel has another stable release, or is gone. It runs pollChannel at
// the consistency that the request needs.
func (a *Adapter) awaitChannelMove(ctx context.Context, q *request, lastSeen *client.Channel) error {
	return q.pollWithFallback(ctx, lastSeen.Revision, func(ctx context.Context, o client.ReadOptions) error {
		return a.pollChannel(ctx, q, lastSeen, o)
	})
}

// pollChannel polls the channel with the given read options until its stable release changes or it is gone.
func (a *Adapter) pollChannel(ctx context.Context, q *request, lastSeen *client.Channel, o client.ReadOptions) error {
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(channelPoll):
		}
		channel, err := a.readChannel(ctx, q, lastSeen.Policy.Prefix, o)
		if err != nil {
			return err
		}
		if channel == nil || channel.StableSince != lastSeen.StableSince {
			return nil
		}
		// Release the memory that this poll's response was charged for.
		if err := q.setBufferedBytes(0); err != nil {
			return err
		}
	}
}
