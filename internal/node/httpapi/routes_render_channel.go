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

// A channel serves its readers a stable release, which is a named, immutable copy of some keys. A rollout moves
// the readers to a candidate release in steps. So a render with ?channel= depends on who asks. A named reader
// sends the header Conclave-Reader, which also reports whether it has accepted its last document.

var varyReader = []string{"Accept-Encoding, Conclave-Reader, Conclave-Reader-Facts"}

// channelRead holds the state of a render whose release is chosen by a channel.
type channelRead struct {
	name string
	// served is the result of the last render.
	served gate.Served
	// sendsAdvice is set if the reader sent Conclave-Reader-Facts, and so gets the Conclave-Channel header.
	// uncounted is set if the channel ignores the reader's reports.
	sendsAdvice, uncounted bool
	// mustRepoll is set once a named reader must poll again, even if its document is unchanged.
	mustRepoll bool
}

// readChannel parses the parameter channel. It returns nil if the parameter is absent.
func readChannel(query url.Values) (*channelRead, error) {
	if !query.Has("channel") {
		return nil, nil
	}
	if query.Has("release") || query.Has("revision") {
		return nil, problem.Malformed.Because("channel chooses the release; omit release and revision")
	}
	return &channelRead{name: query.Get("channel")}, config.CheckChannelName(query.Get("channel"))
}

// waitOptions returns the options of a long poll. A release never changes, so a channel's
// reader waits only for the channel.
func (q *renderRead) waitOptions(call *gate.Call) gate.WaitOptions {
	if q.channel == nil {
		return gate.WaitOptions{Scopes: q.Scopes(), Timeout: q.wait.timeout, ReadOptions: q.readOpts}
	}
	// Cap a named reader's wait, so that its reports come often enough for the channel's policy.
	if limit := call.ChannelWait(q.Namespace, q.channel.name); q.reader != nil && limit < q.wait.timeout {
		q.wait = waitRequest{timeout: limit}
	}
	return gate.WaitOptions{
		Scopes:      []config.Scope{config.WatchChannel(q.Namespace, q.channel.name)},
		Timeout:     q.wait.timeout,
		ReadOptions: q.readOpts,
	}
}

// render returns the document, which the caller must release.
func (q *renderRead) render(ctx context.Context, call *gate.Call, readOpts config.ReadOptions) (
	*rendercache.Document, config.Standing, error,
) {
	c := q.channel
	if c == nil {
		return call.Render(ctx, q.Key, readOpts)
	}
	doc, meta, served, err := call.RenderChannel(ctx, q.Key, readOpts, c.name, q.reader)
	// End the poll if the channel's choice has changed since the last render, or if the channel now allows only
	// a shorter wait. A reader reports only at the start of a poll, and must learn that its candidate became
	// stable.
	c.mustRepoll = q.reader != nil &&
		((c.served.Release != "" && served.Choice != c.served.Choice) || served.MaxWait < q.wait.timeout)
	c.served = served
	c.sendsAdvice = err == nil && q.reader != nil && q.reader.Facts.Kind != ""
	if c.sendsAdvice {
		c.uncounted = !call.IsReporter(served.Channel) || !call.MayReport(served.Channel, q.Layers)
	}
	return doc, meta, err
}

// endsWait reports whether a wait ends without a new document.
func (c *channelRead) endsWait() bool { return c != nil && c.mustRepoll }

// setHeaders sets the headers that describe the served release and its channel. A nil channelRead sets nothing.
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
	if c.sendsAdvice {
		header["Conclave-Channel"] = []string{c.advice()}
	}
}

// advice returns the Conclave-Channel header, which gives a reader the channel's policy and its own role in the
// rollout. The flags mean:
//   - last: the rollout is in its last step.
//   - rescue: the reader gets the candidate, and reports that it fails on the stable release.
//   - revert: the candidate has the values of the previous release.
//   - needs-trial: the reader must first try the candidate in a trial (canary) pod.
//   - uncounted: the channel ignores the reader's reports.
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

// RenderFailure names the key and field that keep a channel's candidate from rendering for a reader, or returns
// "". Call it after Compare has returned rollout.Broken.
func (h *Handler) RenderFailure(
	ctx context.Context, view *config.View, c *config.Channel, r *readertable.Request,
) string {
	return h.gate.RenderFailure(ctx, view, c, r)
}
