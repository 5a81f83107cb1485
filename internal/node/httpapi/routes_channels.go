package httpapi

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/gate"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A channel serves its readers a stable release, which is a named, immutable copy of some keys. A rollout moves
// the readers to a candidate release in steps, and a withdrawal moves them back.
//
// A request to a channel needs its permissions on the query's prefix. A channel outside that prefix counts as
// absent. For reads and rollouts, permissions on the channel's layers (the prefixes that it serves) suffice too;
// see gate/layers.go.

const (
	maxChannelBodyBytes = 16 << 10
	// channelAttempts limits the attempts of a change that conflicts with concurrent updates, such as the
	// leader's advancing a rollout.
	channelAttempts = 5
)

// policyBody is a config.ChannelPolicy. In a request, an omitted field has its default.
type policyBody struct {
	Prefix           string   `json:"prefix"`
	Steps            []string `json:"steps"`
	BakeMillis       *uint64  `json:"bakeMillis"`
	TimeoutMillis    *uint64  `json:"timeoutMillis"`
	SilenceMillis    *uint64  `json:"silenceMillis"`
	TolerancePercent *uint64  `json:"tolerancePercent"`
	Checks           []string `json:"checks"`
	Reporters        []string `json:"reporters"`
	Approvers        []string `json:"approvers"`
	// Layers keeps its stored value if a request omits it. Clients of 0.5.0 don't know the field, and would
	// otherwise remove the layers with every update.
	Layers []string `json:"layers,omitempty"`
}

// channelBody is a channel in a response. client.Channel documents the fields.
type channelBody struct {
	Name     string     `json:"name"`
	Revision uint64     `json:"revision"`
	Policy   policyBody `json:"policy"`
	// Stable and Previous are names of releases.
	Stable      string `json:"stable,omitempty"`
	Previous    string `json:"previous,omitempty"`
	StableSince uint64 `json:"stableSince,omitempty"`
	// Held, unless empty, is the reason why the channel serves no release.
	Held    string       `json:"held,omitempty"`
	Rollout *rolloutBody `json:"rollout,omitempty"`
	// Withdrawn is set only if the request has withdrawn=1.
	Withdrawn *gate.Withdrawn `json:"withdrawn,omitempty"`
}

// rolloutBody is a channel's running or last rollout. client.Rollout documents the fields.
type rolloutBody struct {
	ID      uint64 `json:"id"`
	State   string `json:"state"`
	Release string `json:"release"`
	// ReleaseRevision is omitted once the release is deleted.
	ReleaseRevision uint64   `json:"releaseRevision,omitempty"`
	Started         string   `json:"started"`
	Ended           string   `json:"ended,omitempty"`
	By              string   `json:"by,omitempty"`
	Step            uint64   `json:"step"`
	Steps           []string `json:"steps"`
	First           string   `json:"first,omitempty"`
	Expected        uint64   `json:"expected"`
	Reason          string   `json:"reason,omitempty"`
	EndedBy         string   `json:"endedBy,omitempty"`
	Halted          string   `json:"halted,omitempty"`
	Message         string   `json:"message,omitempty"`
	Now             bool     `json:"now,omitempty"`
	AwaitsApproval  bool     `json:"awaitsApproval,omitempty"`
	ApprovedBy      string   `json:"approvedBy,omitempty"`
	Approved        string   `json:"approved,omitempty"`
	// These describe withdrawals and retries. They come from config.Attempt.
	Cause            config.WithdrawalCause `json:"cause,omitempty"`
	Retry            config.RetryKind       `json:"retry,omitempty"`
	ScheduledRetries uint64                 `json:"scheduledRetries,omitempty"`
	Accepted         bool                   `json:"accepted,omitempty"`
	Shared           bool                   `json:"shared,omitempty"`
	// Only getChannel sets these.
	CannotApprove string            `json:"cannotApprove,omitempty"`
	Progress      *rollout.Progress `json:"progress,omitempty"`
}

// policy converts the body to a validated policy, with defaults for the omitted fields.
func (b *policyBody) policy() (config.ChannelPolicy, error) {
	p := config.DefaultChannelPolicy(b.Prefix)
	p.Checks, p.Reporters, p.Approvers = b.Checks, b.Reporters, b.Approvers
	p.Layers = b.Layers
	if b.Steps != nil {
		// The body's steps replace the default steps.
		p.Steps = nil
	}
	for _, text := range b.Steps {
		step, err := config.ParseStep(text)
		if err != nil {
			return p, err
		}
		p.Steps = append(p.Steps, step)
	}
	for to, millis := range map[*time.Duration]*uint64{
		&p.Bake:    b.BakeMillis,
		&p.Timeout: b.TimeoutMillis,
		&p.Silence: b.SilenceMillis,
	} {
		if millis != nil {
			// Cap the value, so that the conversion to nanoseconds can't overflow.
			*to = time.Duration(min(*millis, math.MaxInt64/1_000_000)) * time.Millisecond
		}
	}
	if b.TolerancePercent != nil {
		p.TolerancePercent = *b.TolerancePercent
	}
	return p, p.Check()
}

// describeChannel converts a channel to its response body. It copies lists onto empty slices, so that they are
// encoded as [] and not as null.
func describeChannel(view *config.View, namespace string, c *config.Channel) channelBody {
	p, r := &c.Policy, &c.Rollout
	millis := func(d time.Duration) *uint64 { return new(uint64(d.Milliseconds())) }
	formatTime := func(millis uint64) string {
		return time.UnixMilli(int64(millis)).UTC().Format(time.RFC3339Nano)
	}
	body := channelBody{
		Name:        c.Name,
		Revision:    c.Revision,
		Stable:      c.Stable.Name,
		StableSince: c.StableSince,
		Previous:    c.Previous.Name,
		Policy: policyBody{
			Prefix: p.Prefix, BakeMillis: millis(p.Bake), TimeoutMillis: millis(p.Timeout), SilenceMillis: millis(p.Silence),
			TolerancePercent: &p.TolerancePercent, Checks: append([]string{}, p.Checks...),
			Reporters: append([]string{}, p.Reporters...),
			Approvers: append([]string{}, p.Approvers...), Steps: stepNames(p.Steps), Layers: p.Layers,
		},
	}
	body.Held = c.Held
	if r.State == config.RolloutNone {
		return body
	}
	body.Rollout = &rolloutBody{
		ID: r.Start, State: r.State.String(), Release: r.Release.Name, Started: formatTime(r.StartMillis), By: r.Starter,
		Step: r.Step, First: r.First, Expected: r.Expected, Reason: r.Reason, Message: r.Message, Now: r.Now,
		AwaitsApproval: c.AwaitsApproval(), ApprovedBy: r.ApprovedBy, Steps: stepNames(c.Steps()),
		EndedBy: c.Fleet.EndedBy, Halted: c.Fleet.Halted,
		Cause: c.Attempt.Cause, Retry: c.Attempt.Retry, ScheduledRetries: c.Attempt.ScheduledRetries,
		Accepted: c.Attempt.Accepted, Shared: c.Attempt.Shared,
	}
	if r.ApprovedBy != "" {
		body.Rollout.Approved = formatTime(r.ApprovedMillis)
	}
	if r.State != config.RolloutRunning {
		body.Rollout.Ended = formatTime(r.EndMillis)
	}
	// A deleted release's name can be reused, so compare the whole reference.
	if release, err := view.Release(namespace, r.Release.Name); err == nil && release.Ref() == r.Release {
		body.Rollout.ReleaseRevision = release.Revision
	}
	return body
}

func stepNames(steps []config.Step) (names []string) {
	for _, step := range steps {
		names = append(names, step.String())
	}
	return names
}

// findChannel returns the path's channel, if its whole prefix lies within the query's.
func findChannel(view *config.View, to target) (*config.Channel, error) {
	prefixInQuery := to.query.Get("prefix")
	if c := view.Channel(to.namespace, to.name); c != nil && strings.HasPrefix(c.Policy.Prefix, prefixInQuery) {
		return c, nil
	}
	return nil, noChannel(to)
}

func noChannel(to target) error {
	return fmt.Errorf("%w: %s in %s/%s", config.ErrNoChannel, to.name, to.namespace, to.query.Get("prefix"))
}

// listChannels serves GET of /v1/channels/{namespace}.
func (h *Handler) listChannels(w http.ResponseWriter, r *http.Request, to target) error {
	view, meta, err := viewFor(r, to)
	if err != nil {
		return fmt.Errorf("list the channels of %s: %w", to.namespace, err)
	}
	var list []*config.Channel
	for _, c := range view.Channels(to.namespace) {
		if to.call.CanSee(to.query.Get("prefix"), gate.ChannelExtent(c)) {
			list = append(list, c)
		}
	}
	writeList(w, meta, to.namespace, "channels", list, func(c *config.Channel) channelBody {
		return describeChannel(view, to.namespace, c)
	})
	return nil
}

// getChannel serves GET of /v1/channels/{namespace}/{channel}.
func (h *Handler) getChannel(w http.ResponseWriter, r *http.Request, to target) error {
	view, meta, err := viewFor(r, to)
	if err != nil {
		return fmt.Errorf("get channel %s of %s: %w", to.name, to.namespace, err)
	}
	c, err := to.call.AuthorizeChannel(r.Context(), view, to.name, to.query.Get("prefix"), access.Read)
	if err != nil {
		return err
	}
	body := describeChannel(view, to.namespace, c)
	if body.Withdrawn, err = findWithdrawnChanges(r, to, view, c); err != nil {
		return err
	}
	if body.Rollout != nil {
		if body.Rollout.Progress, err = to.call.Progress(r.Context(), c); err != nil {
			return err
		}
	}
	if c.AwaitsApproval() {
		// Only the error matters: it says why this caller couldn't approve.
		if _, err := to.call.WithApproval(view, to.namespace, c); err != nil {
			body.Rollout.CannotApprove = err.Error()
		}
	}
	return writeJSON(w, meta, body)
}

// channelChange returns the new version of a channel. Its argument is the current version, or nil if the
// channelFinder found none. It returns that same pointer to change nothing, and nil to delete the channel.
type channelChange func(context.Context, *config.View, *config.Channel) (*config.Channel, error)

// channelFinder returns the channel that a request may change. It fails with config.ErrNoChannel or an access
// error.
type channelFinder func(*config.View, target) (*config.Channel, error)

// changeChannel reads a channel's newest version, applies a change, and writes the result on condition that the
// stored channel is still the same. After a concurrent update, it starts over, so find and change may run
// several times. A failed If-Match of the client is not retried.
func changeChannel(r *http.Request, to target, find channelFinder, change channelChange) (config.Result, error) {
	condition, err := readPrecondition(r.Header)
	if err != nil {
		return config.Result{}, err
	}
	ctx, cancel := to.call.StartWrite(r.Context())
	defer cancel()
	for range channelAttempts {
		view, _, err := to.call.View(ctx, config.ReadOptions{})
		if err != nil {
			return config.Result{}, problem.NotApplied(err)
		}
		set := config.SetChannel{Namespace: to.namespace, Name: to.name}
		old, err := find(view, to)
		if err != nil && !errors.Is(err, config.ErrNoChannel) {
			return config.Result{}, err
		}
		// For an absent channel, IfRevision stays 0.
		if old != nil {
			set.IfRevision = old.Revision
		}
		if !condition.Allows(set.IfRevision) {
			return config.Result{}, &config.ConflictError{Current: set.IfRevision, Revision: view.Revision}
		}
		// Write nothing if the change is refused, or leaves the channel as it is.
		if set.Channel, err = change(ctx, view, old); err != nil || set.Channel == old {
			return config.Result{Revision: view.Revision, Current: set.IfRevision}, err
		}
		if result, err := to.call.SetChannel(ctx, old, set); !errors.Is(err, config.ErrConflict) {
			return result, err
		}
	}
	return config.Result{}, fmt.Errorf("%w: channel %s kept changing during the request; retry",
		config.ErrOverloaded, to.name)
}

// replyChannel responds to a change with the channel as this member has it now.
func replyChannel(w http.ResponseWriter, r *http.Request, to target, result config.Result) error {
	view, _, err := to.call.View(r.Context(), config.ReadOptions{Level: config.Local})
	var c *config.Channel
	if err == nil {
		c = view.Channel(to.namespace, to.name)
		if c == nil || !to.call.CanSee(to.query.Get("prefix"), gate.ChannelExtent(c)) {
			err = noChannel(to)
		}
	}
	if err != nil {
		// The change was applied. Most errors promise the client that nothing was written, so don't wrap err.
		return fmt.Errorf("%w: the channel can't be read after the change: %s", config.ErrOutcomeUnknown, err.Error())
	}
	return writeJSON(w, metaOfWrite(result), describeChannel(view, to.namespace, c))
}

// putChannel creates a channel or replaces its policy. The query's prefix defaults to the policy's.
func (h *Handler) putChannel(w http.ResponseWriter, r *http.Request, to target) error {
	var body policyBody
	if err := h.readJSON(r, maxChannelBodyBytes, &body); err != nil {
		return err
	}
	policy, err := body.policy()
	if err != nil {
		return err
	}
	if !to.query.Has("prefix") {
		to.query = map[string][]string{"prefix": {policy.Prefix}}
	}
	prefixInQuery := to.query.Get("prefix")
	if err := config.CheckPrefix(prefixInQuery); err != nil {
		return err
	}
	if !strings.HasPrefix(policy.Prefix, prefixInQuery) {
		return problem.Malformed.Because("the body's prefix %.200q must start with the query's prefix %.200q",
			policy.Prefix, prefixInQuery)
	}
	if err := permissionsOn(queryPrefix, access.Write, access.Read).admit(r.Context(), to); err != nil {
		return err
	}
	// replace sets removesLayers, which selects the error message below.
	removesLayers := false
	replace := func(_ context.Context, view *config.View, old *config.Channel) (*config.Channel, error) {
		// findChannel hides a channel outside the query's prefix, but its name is taken all the same.
		if old == nil && view.Channel(to.namespace, to.name) != nil {
			return nil, problem.ChannelState.Because("channel %s exists outside the prefix %q; choose another name, or delete that channel first",
				to.name, prefixInQuery)
		}
		next := policy
		if old != nil && body.Layers == nil {
			next.Layers = old.Policy.Layers
		}
		removesLayers = old != nil && len(old.Policy.Layers) > 0 && len(next.Layers) == 0
		return rollout.SetPolicy(old, next, view.Settings.FeatureLevel)
	}
	result, err := changeChannel(r, to, findChannel, replace)
	switch {
	case errors.Is(err, rollout.ErrState):
		return problem.ChannelState.Because("this policy for channel %s is %v", to.name, err)
	// The store returns ErrNoRelease if the channel's releases don't cover the keys that the new policy serves.
	case errors.Is(err, config.ErrNoRelease) && removesLayers:
		return problem.ChannelState.Because("the stable release of channel %s holds only its layers; "+
			"either keep them (in a ConfigChannel, restore spec.layers), or first create a release of the prefix %q "+
			"with conclave release create, and roll it out with conclave rollout start --release",
			to.name, policy.Prefix)
	case errors.Is(err, config.ErrNoRelease):
		return problem.ChannelState.Because("the releases of channel %s don't hold the prefix %q; delete the channel and create it again",
			to.name, policy.Prefix)
	case err != nil:
		return err
	}
	return replyChannel(w, r, to, result)
}

// deleteChannel serves DELETE of /v1/channels/{namespace}/{channel}.
func (h *Handler) deleteChannel(w http.ResponseWriter, r *http.Request, to target) error {
	remove := func(_ context.Context, view *config.View, _ *config.Channel) (*config.Channel, error) {
		// Look the channel up again only for the error, so that deleting an absent channel fails.
		_, err := findChannel(view, to)
		return nil, err
	}
	result, err := changeChannel(r, to, findChannel, remove)
	if err != nil {
		return err
	}
	setMetaHeaders(w.Header(), metaOfWrite(result))
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// channelParameters are the query parameters of a read of one channel.
var channelParameters = append([]string{"withdrawn", "release", "revision"}, releaseParameters...)

// findWithdrawnChanges serves the parameter withdrawn=1, and returns nil without it. A withdrawal leaves the bad
// change in the live keys, so a later rollout may ship it again. The result lists such changes for a rollout of
// the query's release or revision, or else of the live keys.
func findWithdrawnChanges(
	r *http.Request, to target, view *config.View, channel *config.Channel,
) (*gate.Withdrawn, error) {
	asked, err := readFlag(to.query, "withdrawn")
	if err != nil {
		return nil, err
	}
	if !asked && (to.query.Has("release") || to.query.Has("revision")) {
		return nil, problem.Malformed.Because("release and revision need withdrawn=1")
	}
	if !asked {
		return nil, nil // The reply omits the field.
	}
	revision, err := readRevision(to.query)
	if err != nil {
		return nil, err
	}
	name, err := readRelease(to.query, "release", "revision")
	if err == nil {
		err = checkRolloutSource(to, view, name, revision)
	}
	if err != nil {
		return nil, problem.Malformed.Because("nothing to compare with: %v", err)
	}
	found, err := to.call.Withdrawn(r.Context(), view, channel, name, revision)
	return &found, err
}

// checkRolloutSource returns an error unless a rollout could start from the named release, or from the revision.
// A release outside the query's prefix counts as absent, because the caller may lack permissions on it. The
// running rollout's candidate is exempt, because the channel already serves its keys.
func checkRolloutSource(to target, view *config.View, name string, revision uint64) error {
	if revision != 0 {
		return view.CheckRevisionIn(to.namespace, revision)
	}
	if name == "" {
		return nil
	}
	channel := view.Channel(to.namespace, to.name)
	if channel.Rollout.State == config.RolloutRunning && channel.Rollout.Release.Name == name {
		return nil
	}
	release, err := gate.NamedRelease(view, to.namespace, to.query.Get("prefix"), channel, name)
	if err != nil {
		return err
	}
	if !release.CanServe(&channel.Policy) {
		return fmt.Errorf("release %s doesn't hold the channel's prefix %q", name, channel.Policy.Prefix)
	}
	return nil
}
