package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"
)

// Channel names the release that the readers of a prefix get. RenderOptions.Channel reads
// it.
type Channel struct {
	Name string `json:"name"`
	// Revision is the revision of the channel's last change.
	Revision uint64        `json:"revision"`
	Policy   ChannelPolicy `json:"policy"`
	// Stable is the release of all readers outside a rollout. Previous was stable before it.
	Stable   string `json:"stable,omitempty"`
	Previous string `json:"previous,omitempty"`
	// StableSince is the revision that last changed Stable. It also rises with an undo.
	StableSince uint64 `json:"stableSince,omitempty"`
	// Held is set while the channel serves nothing, and gives the reason. Readers then get CodeChannelHeld. See
	// HoldChannel.
	Held string `json:"held,omitempty"`
	// Rollout is the running or last rollout, or nil before the first.
	Rollout *Rollout `json:"rollout,omitempty"`
	// LayerWarnings name each layer without live keys, and a base that is the last layer. Lists of channels omit
	// them.
	LayerWarnings []string `json:"layerWarnings,omitempty"`
}

// ChannelPolicy says how a channel's rollouts proceed. In SetChannel, a nil field has its
// default. Nodes return every field.
type ChannelPolicy struct {
	// Prefix contains all layers that readers of the channel may render.
	Prefix string `json:"prefix"`
	// Steps lists how many readers have the new release at each step: "1" for one reader, then growing
	// percentages. The default is 1, 10%, 50% and 100%.
	Steps []string `json:"steps,omitempty"`
	// BakeMillis is how long a step lasts after its readers have accepted; default 5 minutes.
	BakeMillis *int64 `json:"bakeMillis,omitempty"`
	// TimeoutMillis is how long a step waits for its readers to accept; default 5 minutes.
	TimeoutMillis *int64 `json:"timeoutMillis,omitempty"`
	// SilenceMillis is how long a reader or check may send nothing; default 75 seconds.
	SilenceMillis *int64 `json:"silenceMillis,omitempty"`
	// TolerancePercent is the share of a step's readers that may fail; default 1.
	TolerancePercent *int `json:"tolerancePercent,omitempty"`
	// Checks names the external checks that must call PassCheck during every step.
	Checks []string `json:"checks,omitempty"`
	// Reporters are the subjects whose reports count. By default, all reports do.
	Reporters []string `json:"reporters,omitempty"`
	// Approvers lists the subjects who can approve a rollout. If there are any, each rollout needs one approval.
	// To set them, or to change or delete a channel that has any, the caller needs the "access" permission.
	Approvers []string `json:"approvers,omitempty"`
	// Layers, unless empty, are the only folders within Prefix that the channel rolls out, such as
	// "base/" and "prod/". In SetChannel, nil keeps the channel's layers, and an empty list removes them.
	Layers []string `json:"layers,omitzero"`
}

// CheckInterval returns how often to run the checks of a policy that a node returned: five times per
// SilenceMillis.
func (p *ChannelPolicy) CheckInterval() time.Duration {
	if p.SilenceMillis == nil {
		return 15 * time.Second
	}
	return time.Duration(*p.SilenceMillis) * time.Millisecond / 5
}

// ChannelOptions select the channels to read.
type ChannelOptions struct {
	ReadOptions
	// Prefix selects the channels whose prefix, or one of whose layers, starts with it. The caller
	// needs permissions on this prefix, or on a channel's layers.
	Prefix string
}

// ChannelWriteOptions are the options of every change of a channel.
type ChannelWriteOptions struct {
	// Prefix is as in ChannelOptions. In SetChannel, it defaults to the policy's prefix.
	Prefix string
	// IfRevision, unless 0, must be the channel's Revision. A mismatch gives ErrChanged.
	IfRevision uint64
}

// Channel returns a channel, with the progress of a running rollout. An unknown name
// gives CodeNoChannel.
func (c *Client) Channel(ctx context.Context, namespace, name string, o ChannelOptions) (*Channel, error) {
	channel := new(Channel)
	if err := c.readChannels(ctx, o, channel, namespace, name); err != nil {
		return nil, err
	}
	return channel, nil
}

// Channels lists the channels of a namespace by name, without Rollout.Progress.
func (c *Client) Channels(ctx context.Context, namespace string, o ChannelOptions) ([]Channel, error) {
	var list struct{ Channels []Channel }
	if err := c.readChannels(ctx, o, &list, namespace); err != nil {
		return nil, err
	}
	return list.Channels, nil
}

// SetChannel creates a channel or replaces its policy. An equal policy writes nothing, so the call is safe to
// repeat. A running rollout continues under the new policy, but keeps its steps.
func (c *Client) SetChannel(
	ctx context.Context, namespace, name string, policy ChannelPolicy, o ChannelWriteOptions,
) (*Channel, error) {
	return c.changeChannel(ctx, http.MethodPut, "/v1/channels", namespace, name, policy, o)
}

// DeleteChannel deletes a channel and returns the revision of that write. Its releases
// stay, and its readers get CodeNoChannel.
func (c *Client) DeleteChannel(
	ctx context.Context, namespace, name string, o ChannelWriteOptions,
) (revision uint64, err error) {
	remove, err := channelCall(http.MethodDelete, "/v1/channels", o.Prefix, namespace, name)
	if err != nil {
		return 0, err
	}
	return c.write(ctx, remove, precondition{revision: o.IfRevision})
}

func (c *Client) readChannels(ctx context.Context, o ChannelOptions, into any, segments ...string) error {
	get, err := channelCall(http.MethodGet, "/v1/channels", o.Prefix, segments...)
	if err != nil {
		return err
	}
	o.addToQuery(get.query)
	reply, err := c.do(ctx, get)
	if err != nil {
		return err
	}
	return reply.decodeRead(get, o.ReadOptions, into)
}

// changeChannel sends body as JSON to path/NAMESPACE/NAME, and returns the changed channel.
func (c *Client) changeChannel(
	ctx context.Context, method, path, namespace, name string, body any, o ChannelWriteOptions,
) (*Channel, error) {
	change, err := channelChange(method, path, namespace, name, body, o)
	if err != nil {
		return nil, err
	}
	reply, err := c.do(ctx, change)
	if err != nil {
		return nil, err
	}
	channel := new(Channel)
	if err := reply.decode(change, channel); err != nil {
		return nil, err
	}
	return channel, nil
}

// channelChange returns the request that sends body to a channel.
func channelChange(method, path, namespace, name string, body any, o ChannelWriteOptions) (call, error) {
	change, err := channelCall(method, path, o.Prefix, namespace, name)
	if err != nil {
		return call{}, err
	}
	if change.body, err = json.Marshal(body); err != nil {
		return call{}, fmt.Errorf("client: change channel: %w", err)
	}
	change.header.Set("Content-Type", "application/json")
	return change, precondition{revision: o.IfRevision}.addToHeader(change.header)
}

func channelCall(method, path, prefix string, segments ...string) (call, error) {
	request := call{method: method, path: path, query: url.Values{}, header: http.Header{}}
	for _, segment := range segments {
		if segment == "" {
			return call{}, errors.New("client: the namespace or channel name is empty")
		}
		request.path += "/" + escapeSegment(segment)
	}
	if prefix != "" {
		request.query.Set("prefix", prefix)
	}
	return request, nil
}
