package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/withdrawn"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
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

// findChannel returns the path's channel, if its whole prefix is within the query's.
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
	body.LayerWarnings = layerWarnings(view, to.namespace, c)
	if body.Withdrawn, err = findWithdrawnChanges(r, to, view, c); err != nil {
		return err
	}
	if body.Rollout != nil {
		progress, err := to.call.Progress(r.Context(), c)
		if err != nil {
			return err
		}
		body.Rollout.Progress = (*client.RolloutProgress)(progress)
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
		set.Channel, err = change(ctx, view, old)
		if err != nil || set.Channel == old {
			// The change is refused, or leaves the channel as it is. Write nothing.
			return config.Result{Revision: view.Revision, Current: set.IfRevision}, err
		}
		result, err := to.call.SetChannel(ctx, old, set)
		if !errors.Is(err, config.ErrConflict) {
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
	body := describeChannel(view, to.namespace, c)
	body.LayerWarnings = layerWarnings(view, to.namespace, c)
	// Only a write of the policy repeats them as headers. An action on a rollout may concern a release with other keys.
	if r.Method == http.MethodPut {
		for _, warning := range body.LayerWarnings {
			w.Header().Add("Conclave-Warning", warning)
		}
	}
	return writeJSON(w, metaOfWrite(result), body)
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
		// findChannel hides a channel outside the query's prefix, but its name is taken anyway.
		if old == nil && view.Channel(to.namespace, to.name) != nil {
			return nil, problem.ChannelState.Because("channel %s exists outside the prefix %q; choose another name, or delete that channel first",
				to.name, prefixInQuery)
		}
		next := policy
		hadLayers := false
		if old != nil {
			hadLayers = len(old.Policy.Layers) > 0
			if body.Layers == nil {
				next.Layers = old.Policy.Layers // Omitted layers keep their stored value.
			}
		}
		removesLayers = hadLayers && len(next.Layers) == 0
		return rollout.SetPolicy(old, next, rollout.StableLayers(view, to.namespace, old))
	}
	result, err := changeChannel(r, to, findChannel, replace)
	if err != nil {
		return explainPolicyError(err, to.name, policy.Prefix, removesLayers)
	}
	return replyChannel(w, r, to, result)
}

// explainPolicyError rewrites the error of a refused policy for the user. prefix is the policy's prefix, and
// removesLayers says that the channel has layers, but the policy has no layers.
func explainPolicyError(err error, channel, prefix string, removesLayers bool) error {
	switch {
	case errors.Is(err, rollout.ErrState):
		return problem.ChannelState.Because("this policy for channel %s is %v", channel, err)
	// The store returns ErrNoRelease if the channel's releases don't cover the keys that the new policy serves.
	case errors.Is(err, config.ErrNoRelease) && removesLayers:
		return problem.ChannelState.Because("the stable release of channel %s holds only its layers; "+
			"either keep them (in a ConfigChannel, restore spec.layers), or first create a release of the prefix %q "+
			"with conclave release create, and roll it out with conclave rollout start --force --release",
			channel, prefix)
	case errors.Is(err, config.ErrNoRelease):
		return problem.ChannelState.Because("the releases of channel %s don't hold the prefix %q; delete the channel and create it again",
			channel, prefix)
	default:
		return err
	}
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
) (*withdrawn.Report, error) {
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
	release, err := rollout.NamedRelease(view, to.namespace, to.query.Get("prefix"), channel, name)
	if err != nil {
		return err
	}
	if !release.CanServe(&channel.Policy) {
		return fmt.Errorf("release %s doesn't hold the channel's prefix %q", name, channel.Policy.Prefix)
	}
	return nil
}
