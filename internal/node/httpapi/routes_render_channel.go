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
	// sendsChannelHeader is set if the reader described itself in Conclave-Reader-Facts, and so gets the header
	// Conclave-Channel. reportsIgnored is set if the reader's reports don't count in the channel's rollouts.
	sendsChannelHeader, reportsIgnored bool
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
	// A named reader reports only at the start of a poll. Cap its wait, or the leader would take it for dead.
	if limit := call.MaxReaderWait(q.Namespace, q.channel.name); q.reader != nil && limit < q.wait.timeout {
		q.wait = waitRequest{timeout: limit}
	}
	return gate.WaitOptions{
		Scopes:      []config.Scope{config.WatchChannel(q.Namespace, q.channel.name)},
		Timeout:     q.wait.timeout,
		ReadOptions: q.readOpts,
	}
}

// render renders the document. If the request names a channel, the channel chooses the release, and render saves
// the outcome in q.channel for endsWait and setHeaders. The caller must free the document with its Release
// method.
func (q *renderRead) render(ctx context.Context, call *gate.Call, readOpts config.ReadOptions) (
	*rendercache.Document, config.Standing, error,
) {
	c := q.channel
	if c == nil {
		return call.Render(ctx, q.Key, readOpts)
	}
	doc, meta, served, err := call.RenderChannel(ctx, q.Key, readOpts, c.name, q.reader)
	// A named reader's poll must sometimes end although its document is unchanged:
	//   - The channel's choice differs from c.served, the previous render's, whose Release is empty if there was
	//     none. For example, the candidate became stable, or the rollout reached its next step. The reader must
	//     learn that, and report again.
	//   - The channel's policy now allows only a shorter wait.
	c.mustRepoll = q.reader != nil &&
		((c.served.Release != "" && served.Choice != c.served.Choice) || served.MaxWait < q.wait.timeout)
	c.served = served
	c.sendsChannelHeader = err == nil && q.reader != nil && q.reader.Facts.Kind != ""
	if c.sendsChannelHeader {
		// Reports are ignored if the channel has a list of reporters that lacks the caller. They are also
		// ignored if the caller may read only a shared folder, such as base/, and not the channel's own, such as
		// prod/.
		c.reportsIgnored = !call.MatchesReporters(served.Channel) || !call.MayReport(served.Channel, q.Layers)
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
	// Candidate is set only if the candidate changes this reader's document. Otherwise name the stable release.
	release := c.served.Channel.Stable.Name
	if c.served.Candidate {
		release = c.served.Release + "; candidate"
	}
	header["Conclave-Release"] = []string{release}
	header["Vary"] = varyReader
	if c.sendsChannelHeader {
		header["Conclave-Channel"] = []string{c.channelHeader()}
	}
}

// channelHeader returns the Conclave-Channel header, which gives a reader the channel's policy and its own role
// in the rollout. The flags mean:
//   - last: the rollout is in its last step.
//   - rescue: the reader gets the candidate, and reports that it fails on the stable release.
//   - revert: the candidate has the values of the previous release.
//   - needs-trial: the reader must first try the candidate in a trial (canary) pod.
//   - uncounted: the channel ignores the reader's reports.
func (c *channelRead) channelHeader() string {
	s, p := &c.served, &c.served.Channel.Policy
	value := fmt.Appendf(nil, "level=%d; bake-ms=%d; timeout-ms=%d; silence-ms=%d; tolerance=%d",
		s.Level, p.Bake.Milliseconds(), p.Timeout.Milliseconds(), p.Silence.Milliseconds(), p.TolerancePercent)
	if r := &s.Channel.Rollout; r.State == config.RolloutRunning {
		value = fmt.Appendf(value, "; rollout=%d", r.Start)
	}
	if s.Candidate && s.Last {
		value = append(value, "; last"...)
	}
	if s.Candidate && s.Rescue {
		value = append(value, "; rescue"...)
	}
	if s.Candidate && s.Revert {
		value = append(value, "; revert"...)
	}
	if s.Candidate && s.NeedsTrial {
		value = append(value, "; needs-trial"...)
	}
	if c.reportsIgnored {
		value = append(value, "; uncounted"...)
	}
	return string(value)
}

// RenderFailure names the key and field that keep a channel's candidate from rendering for a reader, or returns
// "". Call it after Compare has returned rollout.Broken.
func (h *Handler) RenderFailure(
	ctx context.Context, view *config.View, c *config.Channel, r *readertable.Request,
) string {
	return h.gate.RenderFailure(ctx, view, c, r)
}
