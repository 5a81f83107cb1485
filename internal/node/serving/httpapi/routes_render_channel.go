package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A channel serves its readers a stable release, which is a named, immutable copy of some keys. A rollout moves
// the readers to a candidate release in steps. So a render with ?channel= depends on who asks. A named reader
// sends the header Conclave-Reader, which also reports whether it has accepted its last document.

var varyReader = []string{"Accept-Encoding, Conclave-Optional, Conclave-Reader, Conclave-Reader-Facts"}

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
		return gate.WaitOptions{Scopes: q.key.Scopes(q.awaitsNames()), Timeout: q.wait.timeout, ReadOptions: q.readOpts}
	}
	// A named reader reports only at the start of a poll. Cap its wait, or the leader would take it for dead.
	if limit := call.MaxReaderWait(q.key.Namespace, q.channel.name); q.reader != nil && limit < q.wait.timeout {
		q.wait = waitRequest{timeout: limit}
	}
	return gate.WaitOptions{
		Scopes:      []config.Scope{config.WatchChannel(q.key.Namespace, q.channel.name)},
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
		return call.Render(ctx, q.key, readOpts, q.needsBody)
	}
	doc, meta, served, err := call.RenderChannel(ctx, q.key, readOpts, c.name, q.reader, q.needsBody)
	c.mustRepoll = q.mustPollAgain(&c.served.Choice, &served.Choice)
	c.served = served
	c.sendsChannelHeader = err == nil && q.reader != nil && q.reader.Facts.Kind != ""
	if c.sendsChannelHeader {
		// Reports are ignored if the channel has a list of reporters that lacks the caller. They are also
		// ignored if the caller may read only a shared folder, such as base/, and not the channel's own, such as
		// prod/.
		c.reportsIgnored = !call.MatchesReporters(served.Channel) || !call.MayReport(served.Channel, served.Layers)
	}
	return doc, meta, err
}

// mustPollAgain reports whether a named reader's long poll must end, even if its document is unchanged.
// previous and current are the channel's choices at the poll's last two renders. previous is empty at the
// first render.
func (q *renderRead) mustPollAgain(previous, current *rollout.Choice) bool {
	if q.reader == nil {
		return false
	}
	if previous.Release != "" && *current != *previous {
		// For example, the candidate became stable, or the rollout reached its next step. The reader must learn
		// that, and report again.
		return true
	}
	// The channel's policy may now allow only a shorter wait.
	return current.MaxWait < q.wait.timeout
}

// endsWait reports whether a wait ends without a new document.
func (c *channelRead) endsWait() bool { return c != nil && c.mustRepoll }

// setHeaders sets the headers that describe the served release and its channel. layers is the value of
// Conclave-Layers. A nil channelRead sets nothing.
func (c *channelRead) setHeaders(header http.Header, layers []string) {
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
	if c.served.ShortForm {
		header["Conclave-Layers"] = layers
	}
	// A 304 has this warning too, because a release can change an omitted layer, and leave the document alone.
	if c.served.Warning != "" {
		header["Conclave-Warning"] = slices.Insert(header["Conclave-Warning"], 0, c.served.Warning)
		header.Add("Conclave-Warning-Code", string(client.WarningLayers))
	}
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
	served := &c.served
	policy := &served.Channel.Policy
	value := fmt.Appendf(nil, "level=%d; bake-ms=%d; timeout-ms=%d; silence-ms=%d; tolerance=%d",
		served.Level, policy.Bake.Milliseconds(), policy.Timeout.Milliseconds(),
		policy.Silence.Milliseconds(), policy.TolerancePercent)
	if r := &served.Channel.Rollout; r.State == config.RolloutRunning {
		value = fmt.Appendf(value, "; rollout=%d", r.Start)
	}
	if served.Candidate && served.Last {
		value = append(value, "; last"...)
	}
	if served.Candidate && served.Rescue {
		value = append(value, "; rescue"...)
	}
	if served.Candidate && served.Revert {
		value = append(value, "; revert"...)
	}
	if served.Candidate && served.NeedsTrial {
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
	return h.gate.Comparer().RenderFailure(ctx, view, c, r)
}
