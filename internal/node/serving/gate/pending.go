package gate

import (
	"net/url"

	"github.com/conclave-dev/conclave/internal/node/rollout/pending"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A channel's readers get a release, an immutable copy of the keys, instead of the live keys. So a write reaches
// them only after a rollout of a new release. The header Conclave-Pending warns the writer of that. To find that out by
// itself, a client would need more requests, and a permission to list channels that many writers lack.

// maxPendingBytes keeps the headers within the buffers of proxies.
const maxPendingBytes = 2 << 10

// addPendingHeaders adds a Conclave-Pending header for each channel that needs a rollout before all its readers
// get a revision's changes. It names only the channels that the caller may read.
func (c *Call) addPendingHeaders(revisionNumber uint64) {
	view, namespace := c.gate.store.Current(), c.writtenNamespace()
	if c.request.ReplyHeader == nil || len(view.Channels(namespace)) == 0 {
		return
	}
	revision := view.RevisionAt(revisionNumber)
	if revision == nil {
		return
	}

	size := 0
	for _, channel := range view.Channels(namespace) {
		policy := &channel.Policy
		isRunning := channel.Rollout.State == config.RolloutRunning
		isPending := pending.ReleaseLacksChange(view, revision, policy, channel.Stable.Name) ||
			(isRunning && pending.ReleaseLacksChange(view, revision, policy, channel.Rollout.Release.Name))
		// The permission comes last, because its check walks all rules, and most channels don't cover the keys.
		if isPending && size <= maxPendingBytes && c.mayReadAll(namespace, policy.Prefixes()...) {
			// For example, shop/prod/app%2F is the channel prod with the prefix app/.
			value := namespace + "/" + channel.Name + "/" + url.PathEscape(policy.Prefix)
			size += len("Conclave-Pending: \r\n") + len(value)
			if size <= maxPendingBytes {
				c.request.ReplyHeader.Add("Conclave-Pending", value)
			}
		}
	}
}
