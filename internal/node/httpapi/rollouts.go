package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"unicode"

	"github.com/conclave-dev/conclave/internal/node/gate"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// actionBody is a request to a rollout.
type actionBody struct {
	Action string `json:"action"`
	// Release or Revision is what a start rolls out. The default is the live keys.
	Release  string `json:"release"`
	Revision uint64 `json:"revision"`
	Now      bool   `json:"now"`
	// Rollout, unless 0, is the ID that the channel's rollout must have.
	Rollout uint64 `json:"rollout"`
	Reason  string `json:"reason"`
	// Check passed during Step.
	Check string `json:"check"`
	Step  uint64 `json:"step"`
}

// check refuses the fields that the action would ignore.
func (b *actionBody) check() error {
	used := actionBody{Action: b.Action, Rollout: b.Rollout}
	fields := "rollout"
	switch b.Action {
	case "start":
		used, fields = actionBody{Action: b.Action, Now: b.Now, Release: b.Release, Reason: b.Reason}, "now, reason, and either release or revision"
		if b.Release == "" {
			used.Revision = b.Revision
		}
	case "approve", "promote", "undo":
	case "withdraw":
		used.Reason, fields = b.Reason, "rollout and reason"
	case "pass":
		if used.Check, used.Step, fields = b.Check, b.Step, "rollout, step and check"; b.Rollout == 0 || b.Step == 0 || b.Check == "" {
			return problem.Malformed.Because("the body: pass needs %s", fields)
		}
	default:
		return problem.Malformed.Because("the body: action is %.80q; use start, approve, promote, withdraw, undo or pass", b.Action)
	}
	if used != *b {
		return problem.Malformed.Because("the body: %s takes only %s", b.Action, fields)
	}
	if len(b.Reason) > config.MaxRolloutReasonBytes || strings.ContainsFunc(b.Reason, unicode.IsControl) {
		return problem.Malformed.Because("the body: reason must be one line of at most %d bytes", config.MaxRolloutReasonBytes)
	}
	return nil
}

// postRollout serves POST of /v1/rollouts/{namespace}/{channel}.
func (h *Handler) postRollout(w http.ResponseWriter, r *http.Request, to target) error {
	if err := config.CheckPrefix(to.query.Get("prefix")); err != nil {
		return err
	}
	var body actionBody
	if err := h.readJSON(r, maxChannelBodyBytes, &body); err != nil {
		return err
	}
	if err := body.check(); err != nil {
		return err
	}
	if err := body.admit(r, to); err != nil {
		return err
	}
	result, err := changeChannel(r, to, func(ctx context.Context, view *config.View, _ *config.Channel) (*config.Channel, error) {
		c, err := findChannel(view, to)
		if err != nil {
			return nil, err
		}
		if err := body.checkUndo(c, r.Header.Get("If-Match") != ""); err != nil {
			return nil, err
		}
		return body.apply(ctx, to, view, c)
	})
	if errors.Is(err, rollout.ErrState) {
		return problem.ChannelState.Because("%s of channel %s: %v", body.Action, to.name, err)
	} else if err != nil {
		return err
	}
	return replyChannel(w, r, to, result)
}

// admit decides on the action's rights. An approver needs no right to write, and must
// name the revision of the channel that was reviewed.
func (b *actionBody) admit(r *http.Request, to target) error {
	to.call.SetAction(b.Action, b.Action != "pass")
	if b.Action != gate.ActionApprove {
		return on(queryPrefix, access.Write, access.Read).admit(r.Context(), to)
	}
	if err := on(queryPrefix, access.Read).admit(r.Context(), to); err != nil {
		return err
	}
	condition, err := precondition(r.Header)
	if err == nil && (condition == config.Precondition{} || condition == config.IfExists()) {
		return problem.Malformed.Because("approve needs If-Match with the channel's revision from before you read the diff")
	}
	return err
}

// checkUndo refuses an undo after a withdrawal, unless the caller has seen the channel.
// It probably means the withdrawn change, and would revert the good one before it.
func (b *actionBody) checkUndo(c *config.Channel, conditional bool) error {
	if b.Action != "undo" || b.Rollout != 0 || conditional || c.Rollout.State != config.RolloutWithdrawn || c.Previous.Name == "" {
		return nil
	}
	return fmt.Errorf("%w: release %s was withdrawn, so readers already get %s; to go further back, start the release %s and skip the steps",
		rollout.ErrState, c.Rollout.Release.Name, c.Stable.Name, c.Previous.Name)
}

func (b *actionBody) apply(ctx context.Context, to target, view *config.View, c *config.Channel) (*config.Channel, error) {
	r := &c.Rollout
	switch {
	case b.Action == "start":
		return b.start(ctx, to, view, c)
	case b.Rollout != 0 && b.Rollout != r.Start:
		return nil, fmt.Errorf("%w: its rollout is %d, not %d", rollout.ErrState, r.Start, b.Rollout)
	case b.Action == "undo":
		return rollout.Undo(c, view.Releases(to.namespace))
	case r.State == config.RolloutCompleted && b.Action == "withdraw" && c.Previous != config.ReleaseRef{}:
		return nil, fmt.Errorf("%w: release %s is already stable; undo returns to the previous one", rollout.ErrState, r.Release.Name)
	case r.State != config.RolloutRunning:
		return nil, fmt.Errorf("%w: no rollout is running (last state: %v)", rollout.ErrState, r.State)
	case b.Action == gate.ActionApprove:
		return to.call.Approve(view, to.namespace, c)
	case b.Action == "promote" && c.AwaitsApproval():
		return nil, fmt.Errorf("%w: release %s must first be approved by %s", rollout.ErrState, r.Release.Name, strings.Join(c.Policy.Approvers, " or "))
	case b.Action == "promote":
		return rollout.Complete(c, "it was promoted on request"), nil
	case b.Action == "withdraw":
		return rollout.Withdraw(c, cmp.Or(b.Reason, "it was withdrawn on request")), nil
	case !slices.Contains(c.Policy.Checks, b.Check) || b.Step > r.Step:
		return nil, fmt.Errorf("%w: it is at step %d and has the checks %q", rollout.ErrState, r.Step, c.Policy.Checks)
	}
	return c, to.call.Pass(ctx, c, b.Step, b.Check)
}

func (b *actionBody) start(ctx context.Context, to target, view *config.View, c *config.Channel) (*config.Channel, error) {
	if err := to.call.CheckNamed(to.namespace, c); err != nil { // A refused start must leave no release.
		return nil, err
	}
	release, err := b.release(ctx, to, view, c)
	if err != nil {
		return nil, err
	}
	if r := &c.Rollout; r.State == config.RolloutRunning && r.Release == release && (!b.Now || r.Now) {
		return c, nil // A repeated request joins the rollout.
	}
	next := rollout.Start(c, release, b.Now)
	next.Rollout.Message = b.Reason
	return next, nil
}

// release returns the release that a start names. For keys, it reuses the candidate or the
// stable release if that has the same values, and otherwise generates one.
func (b *actionBody) release(ctx context.Context, to target, view *config.View, c *config.Channel) (config.ReleaseRef, error) {
	var none config.ReleaseRef
	if b.Release != "" {
		release, err := view.Release(to.namespace, b.Release)
		if errors.Is(err, config.ErrNoRelease) || err == nil && !strings.HasPrefix(release.Prefix, to.query.Get("prefix")) {
			return none, fmt.Errorf("%w: %s in %s/%s", config.ErrNoRelease, b.Release, to.namespace, to.query.Get("prefix"))
		} else if err != nil {
			return none, err
		}
		return release.Ref(), nil
	}
	revision := cmp.Or(b.Revision, view.Revision)
	if err := view.CheckRevisionIn(to.namespace, revision); err != nil {
		return none, err
	}
	name := rollout.GeneratedName(c.Name, revision)
	for _, release := range slices.Backward(view.Releases(to.namespace)) {
		if release.Prefix == c.Policy.Prefix && (c.Serves(release.Name) || release.Name == name) && holdsKeys(view, to.namespace, release, revision) {
			return release.Ref(), nil
		}
	}
	for _, old := range rollout.Surplus(c, view.Releases(to.namespace), view.Channels(to.namespace)) {
		_, err := to.call.DeleteRelease(ctx, config.DeleteRelease{Namespace: to.namespace, Name: old.Name, Within: c.Policy.Prefix})
		if err != nil && !errors.Is(err, config.ErrNoRelease) && !errors.Is(err, config.ErrReleaseInUse) {
			return none, err
		}
	}
	made, err := to.call.MakeRelease(ctx, config.MakeRelease{Namespace: to.namespace, Name: name, Prefix: c.Policy.Prefix, Revision: revision})
	return config.ReleaseRef{Name: name, CreateRevision: made.Revision}, err
}

// holdsKeys reports whether a release has the values that its prefix had at a revision.
func holdsKeys(view *config.View, namespace string, release *config.Release, revision uint64) bool {
	for o := (config.DiffOptions{Prefix: release.Prefix, FromRelease: release.Name, To: revision, Limit: 1}); ; {
		page, err := view.Diff(namespace, o)
		if o.After = page.Next; err != nil || len(page.Differences) > 0 || page.Next == "" {
			return err == nil && len(page.Differences) == 0
		}
	}
}
