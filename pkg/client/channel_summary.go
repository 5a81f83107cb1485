package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
)

// ChannelSummary is a channel with its condition. It has no Rollout.Progress.
type ChannelSummary struct {
	Channel
	Namespace string `json:"namespace"`
	// PendingKeys counts the live keys that aren't rolled out, up to 100. They differ from the running rollout's
	// release, or else from the stable release. It is 0 before the first release.
	PendingKeys int `json:"pendingKeys"`
	// PendingLayers is set if that release doesn't record Policy.Layers, as after a layer was dropped or moved.
	PendingLayers bool `json:"pendingLayers,omitempty"`
	// Readers is nil if the leader didn't answer in time.
	Readers *ChannelReaders `json:"readers,omitempty"`
}

// ChannelReaders counts the readers of a channel that haven't left. The rollout's state doesn't imply their
// health: all readers may crash after the rollout has completed.
type ChannelReaders struct {
	Total int `json:"total"`
	// Rejected counts the readers that can't run with their configuration.
	Rejected int `json:"rejected"`
	// Silent counts the readers that have stopped reporting.
	Silent int `json:"silent"`
	// FailOnStable counts the readers that failed on the stable release, even if they are now silent in a crash
	// back-off or run a candidate.
	FailOnStable int `json:"failOnStable"`
	// Incomplete, unless empty, says why readers may be missing.
	Incomplete string `json:"incomplete,omitempty"`
	// Rejections has the first three rejecting readers.
	Rejections []Rejection `json:"rejections,omitempty"`
}

// Rejection is a reader that can't run with its configuration. Its fields have the same meaning as in Reader.
type Rejection struct {
	Name       string       `json:"name"`
	Reason     RejectReason `json:"reason,omitempty"`
	ExitStatus int          `json:"exitStatus,omitempty"`
}

// ChannelSummaryOptions select the channels to summarize.
type ChannelSummaryOptions struct {
	ChannelOptions
	// Namespace and Name, unless empty, select the channels that have them.
	Namespace, Name string
}

// ChannelSummaries returns the channels that the caller may read, sorted by namespace and name. It reads up to
// 1,000 per request, so a longer list may span several revisions.
func (c *Client) ChannelSummaries(ctx context.Context, o ChannelSummaryOptions) ([]ChannelSummary, error) {
	list := call{method: http.MethodGet, path: "/v1/channels", query: url.Values{"limit": {"1000"}}}
	for name, value := range map[string]string{"namespace": o.Namespace, "channel": o.Name, "prefix": o.Prefix} {
		if value != "" {
			list.query.Set(name, value)
		}
	}
	o.addToQuery(list.query)
	var all []ChannelSummary
	for {
		reply, err := c.do(ctx, list)
		if err != nil {
			return nil, err
		}
		var page struct {
			Channels []ChannelSummary `json:"channels"`
			Next     string           `json:"next"`
		}
		if err := reply.decodeRead(list, o.ReadOptions, &page); err != nil {
			return nil, err
		}
		all = append(all, page.Channels...)
		switch page.Next {
		case "":
			return all, nil
		case list.query.Get("cursor"):
			return nil, reply.decodeError(list, errors.New("the page repeats its own cursor"))
		}
		list.query.Set("cursor", page.Next)
	}
}
