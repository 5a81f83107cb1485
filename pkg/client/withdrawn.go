package client

import (
	"context"
	"net/http"
	"strconv"
)

// Withdrawn lists the withdrawn or undone changes that a rollout would give to readers again.
type Withdrawn struct {
	// Changes has up to 100 keys. More is set if there may be others.
	Changes []WithdrawnChange `json:"changes"`
	More    bool              `json:"more,omitempty"`
	// Warning is a human-readable summary. It is empty if Changes is empty.
	Warning string `json:"warning,omitempty"`
}

// WithdrawnChange is a key that still contains a change from a withdrawn or undone release.
type WithdrawnChange struct {
	Key     string `json:"key"`
	Release string `json:"release"`
	// State is RolloutWithdrawn or RolloutUndone.
	State RolloutState `json:"state"`
}

// Withdrawn returns the withdrawn or undone changes that StartRollout with the same options would bring back.
// StartRollout itself passes the warning to Options.OnWarning.
func (c *Client) Withdrawn(ctx context.Context, namespace, channel string, o StartOptions) (*Withdrawn, error) {
	get, err := channelCall(http.MethodGet, "/v1/channels", o.Prefix, namespace, channel)
	if err != nil {
		return nil, err
	}
	get.query.Set("withdrawn", "1")
	if o.Release != "" {
		get.query.Set("release", o.Release)
	}
	if o.Revision != 0 {
		get.query.Set("revision", strconv.FormatUint(o.Revision, 10))
	}
	reply, err := c.do(ctx, get)
	if err != nil {
		return nil, err
	}
	var body struct{ Withdrawn Withdrawn }
	if err := reply.decodeRead(get, ReadOptions{}, &body); err != nil {
		return nil, err
	}
	return &body.Withdrawn, nil
}
