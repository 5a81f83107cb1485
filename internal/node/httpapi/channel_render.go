package httpapi

import (
	"context"
	"net/http"
	"net/url"

	"github.com/conclave-dev/conclave/internal/node/gate"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rendercache"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/config"
)

var varyReader = []string{"Accept-Encoding, Conclave-Reader"}

// channelRead is the part of a render that reads through a channel.
type channelRead struct {
	name string
	// choice is that of the last render.
	choice rollout.Choice
	// moved is set once a named reader must poll again, even if its document is unchanged.
	moved bool
}

// readChannel returns nil for a render without the parameter channel.
func readChannel(query url.Values) (*channelRead, error) {
	if !query.Has("channel") {
		return nil, nil
	}
	if query.Has("release") || query.Has("revision") {
		return nil, problem.Malformed.Because("channel chooses the release; omit release and revision")
	}
	return &channelRead{name: query.Get("channel")}, config.CheckChannelName(query.Get("channel"))
}

// waitOptions returns what a render waits for. A release never changes, so a channel's
// reader waits only for the channel.
func (q *renderRead) waitOptions(call *gate.Call) gate.WaitOptions {
	if q.channel == nil {
		return gate.WaitOptions{Scopes: q.Scopes(), Longest: q.wait.longest, Fresh: q.fresh}
	}
	if limit := call.ChannelWait(q.Namespace, q.channel.name); q.reader != "" && limit < q.wait.longest {
		q.wait = wait{longest: limit}
	}
	return gate.WaitOptions{Scopes: []config.Scope{config.WatchChannel(q.Namespace, q.channel.name)}, Longest: q.wait.longest, Fresh: q.fresh}
}

// render returns the document, which the caller must release.
func (q *renderRead) render(ctx context.Context, call *gate.Call, fresh config.ReadOptions) (*rendercache.Document, config.Standing, error) {
	c := q.channel
	if c == nil {
		return call.Render(ctx, q.Key, fresh)
	}
	doc, standing, choice, err := call.RenderChannel(ctx, q.Key, fresh, c.name, q.reader)
	// A reader reports only at the start of a poll, and must learn that its candidate became stable.
	c.moved = q.reader != "" && (c.choice.Release != "" && choice != c.choice || choice.MaxWait < q.wait.longest)
	c.choice = choice
	return doc, standing, err
}

// endsWait reports whether a wait ends without a new document.
func (c *channelRead) endsWait() bool { return c != nil && c.moved }

// setHeaders names the release. A nil channelRead sets nothing.
func (c *channelRead) setHeaders(header http.Header) {
	if c == nil {
		return
	}
	release := c.choice.Release
	if c.choice.Rollout != 0 {
		release += "; candidate"
	}
	header["Conclave-Release"], header["Vary"] = []string{release}, varyReader
}
