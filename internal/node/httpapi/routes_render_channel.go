package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/conclave-dev/conclave/internal/node/gate"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rendercache"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
)

var varyReader = []string{"Accept-Encoding, Conclave-Reader, Conclave-Reader-Facts"}

// channelRead is the part of a render that reads through a channel.
type channelRead struct {
	name string
	// served is the result of the last render.
	served gate.Served
	// advises is set for a reader with facts, and uncounted if its reports don't count.
	advises, uncounted bool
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
	if limit := call.ChannelWait(q.Namespace, q.channel.name); q.reader != nil && limit < q.wait.longest {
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
	doc, standing, served, err := call.RenderChannel(ctx, q.Key, fresh, c.name, q.reader)
	// A reader reports only at the start of a poll, and must learn that its candidate became stable.
	c.moved = q.reader != nil && (c.served.Release != "" && served.Choice != c.served.Choice || served.MaxWait < q.wait.longest)
	c.served = served
	c.advises = err == nil && q.reader != nil && q.reader.Facts.Kind != ""
	if c.advises {
		c.uncounted = !call.Reports(served.Channel) || !call.MayReport(served.Channel, q.Layers)
	}
	return doc, standing, err
}

// endsWait reports whether a wait ends without a new document.
func (c *channelRead) endsWait() bool { return c != nil && c.moved }

// setHeaders names the release. A nil channelRead sets nothing.
func (c *channelRead) setHeaders(header http.Header) {
	if c == nil {
		return
	}
	release := c.served.Channel.Stable.Name
	if c.served.Candidate {
		release = c.served.Release + "; candidate"
	}
	header["Conclave-Release"] = []string{release}
	header["Vary"] = varyReader
	if c.advises {
		header["Conclave-Channel"] = []string{c.advice()}
	}
}

// advice returns the value of the header Conclave-Channel.
func (c *channelRead) advice() string {
	s, p := &c.served, &c.served.Channel.Policy
	advice := fmt.Appendf(nil, "level=%d; bake-ms=%d; timeout-ms=%d; silence-ms=%d; tolerance=%d",
		s.Level, p.Bake.Milliseconds(), p.Timeout.Milliseconds(), p.Silence.Milliseconds(), p.TolerancePercent)
	if r := &s.Channel.Rollout; r.State == config.RolloutRunning {
		advice = fmt.Appendf(advice, "; rollout=%d", r.Start)
	}
	if s.Candidate && s.Last {
		advice = append(advice, "; last"...)
	}
	if s.Candidate && s.Rescue {
		advice = append(advice, "; rescue"...)
	}
	if s.Candidate && s.Revert {
		advice = append(advice, "; revert"...)
	}
	if s.Candidate && s.NeedsTrial {
		advice = append(advice, "; needs-trial"...)
	}
	if c.uncounted {
		advice = append(advice, "; uncounted"...)
	}
	return string(advice)
}

// RenderFailure names the key and field for which Compare found a request broken, or returns "".
func (h *Handler) RenderFailure(
	ctx context.Context, view *config.View, c *config.Channel, r *readertable.Request,
) string {
	return h.gate.RenderFailure(ctx, view, c, r)
}
