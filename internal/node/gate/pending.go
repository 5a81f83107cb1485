package gate

import (
	"bytes"
	"net/url"

	"github.com/conclave-dev/conclave/pkg/config"
)

// maxPendingBytes keeps the headers within the buffers of proxies.
const maxPendingBytes = 2 << 10

// addPendingHeaders adds a Conclave-Pending header for each channel that needs a rollout before all its readers
// get a revision's changes. It names only the channels that the caller may read.
func (c *Call) addPendingHeaders(number uint64) {
	view, namespace := c.gate.store.Current(), c.request.Namespace
	if len(c.needs) > 0 { // A transaction names its namespace in its body.
		namespace = c.needs[0].Namespace
	}
	if c.request.ReplyHeader == nil || len(view.Channels(namespace)) == 0 {
		return
	}
	revision, size := view.RevisionAt(number), 0
	for _, channel := range view.Channels(namespace) {
		policy := &channel.Policy
		if revision == nil || !c.mayReadAll(namespace, policy.Prefixes()...) {
			continue
		}
		isRunning := channel.Rollout.State == config.RolloutRunning
		if releaseLacksChange(view, revision, policy, channel.Stable.Name) ||
			(isRunning && releaseLacksChange(view, revision, policy, channel.Rollout.Release.Name)) {
			value := namespace + "/" + channel.Name + "/" + url.PathEscape(policy.Prefix)
			size += len("Conclave-Pending: \r\n") + len(value)
			if size <= maxPendingBytes {
				c.request.ReplyHeader.Add("Conclave-Pending", value)
			}
		}
	}
}

// releaseLacksChange reports whether a release differs from a revision's writes to a channel's keys.
func releaseLacksChange(
	view *config.View, revision *config.Revision, policy *config.ChannelPolicy, release string,
) bool {
	for change := range revision.Changes() {
		if !policy.Covers(change.Entry.Key) {
			continue
		}
		pinned, err := view.AtRelease(change.Namespace, release)
		if err != nil {
			return true
		}
		running, _ := pinned.GetAt(change.Namespace, change.Entry.Key, pinned.Revision) // A release is never pruned.
		if (running == nil) != change.Entry.Deleted() ||
			(running != nil &&
				(running.MediaType != change.Entry.MediaType || !bytes.Equal(running.Value, change.Entry.Value))) {
			return true
		}
	}
	return false
}
