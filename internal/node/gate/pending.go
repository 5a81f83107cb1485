package gate

import (
	"bytes"
	"net/url"
	"strings"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// maxPendingBytes keeps the headers within the buffers of proxies.
const maxPendingBytes = 2 << 10

// nameChannels adds a Conclave-Pending header for each channel whose readers lack a change
// of a revision. It names only the channels that the caller may read.
func (c *Call) nameChannels(number uint64) {
	view, namespace := c.gate.store.Current(), c.request.Namespace
	if len(c.needs) > 0 { // A transaction names its namespace in its body.
		namespace = c.needs[0].Namespace
	}
	if c.request.ReplyHeader == nil || len(view.Channels(namespace)) == 0 {
		return
	}
	revision, size := view.RevisionAt(number), 0
	for _, channel := range view.Channels(namespace) {
		prefix := channel.Policy.Prefix
		if revision == nil || !c.May(access.Need{Right: access.Read, Namespace: namespace, Name: prefix, Prefix: true}) {
			continue
		}
		if lacks(view, revision, prefix, channel.Stable.Name) ||
			channel.Rollout.State == config.RolloutRunning && lacks(view, revision, prefix, channel.Rollout.Release.Name) {
			value := namespace + "/" + channel.Name + "/" + url.PathEscape(prefix)
			size += len("Conclave-Pending: \r\n") + len(value)
			if size <= maxPendingBytes {
				c.request.ReplyHeader.Add("Conclave-Pending", value)
			}
		}
	}
}

// lacks reports whether a release differs from what a revision wrote under a prefix.
func lacks(view *config.View, revision *config.Revision, prefix, release string) bool {
	for change := range revision.Changes() {
		if !strings.HasPrefix(change.Entry.Key, prefix) {
			continue
		}
		pinned, err := view.AtRelease(change.Namespace, release)
		if err != nil {
			return true
		}
		running, _ := pinned.GetAt(change.Namespace, change.Entry.Key, pinned.Revision) // A release is never pruned.
		if (running == nil) != change.Entry.Deleted() || running != nil && (running.MediaType != change.Entry.MediaType || !bytes.Equal(running.Value, change.Entry.Value)) {
			return true
		}
	}
	return false
}
