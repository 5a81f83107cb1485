package httpapi

import (
	"context"
	"net/http"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// maxRollbackBytes limits a rollback's body. It fits the longest prefix and reason, escaped.
const maxRollbackBytes = 16 << 10

// rollbackBody is the body of a rollback.
type rollbackBody struct {
	// From, if set, makes the rollback fail if a key under Prefix has changed after that revision.
	From *uint64 `json:"from"`
	// To or ToRelease names the revision or release to go back to.
	To        *uint64 `json:"to"`
	ToRelease *string `json:"toRelease"`
	Prefix    string  `json:"prefix"`
	Reason    string  `json:"reason"`
}

// setTarget sets the revision or release to go back to. An empty release name must
// not become revision 0, which deletes every key.
func (b *rollbackBody) setTarget(rollback *config.Rollback) error {
	if b.To == nil && b.ToRelease == nil {
		return problem.Malformed.Because("the body: to is missing; give the revision to roll back to, or toRelease")
	}
	if b.To != nil {
		rollback.To = *b.To
	}
	if b.ToRelease == nil {
		return nil
	}
	rollback.ToRelease = *b.ToRelease
	return config.CheckReleaseName(rollback.ToRelease)
}

// postRollback serves /v1/rollback/{namespace}. It writes a new revision that gives the keys under a prefix
// their values from an earlier revision or a release.
func (h *Handler) postRollback(w http.ResponseWriter, r *http.Request, to target) error {
	dryRun, err := readFlag(to.query, "dry-run")
	if err != nil {
		return err
	}
	idempotency, err := readIdempotencyKey(r.Header)
	if err != nil {
		return err
	}
	if err := checkDryRun(dryRun, idempotency); err != nil {
		return err
	}
	var body rollbackBody
	if err := h.readJSON(r, maxRollbackBytes, &body); err != nil {
		return err
	}
	rollback := config.Rollback{
		Namespace:   to.namespace,
		Prefix:      body.Prefix,
		Reason:      body.Reason,
		Idempotency: idempotency,
	}
	if err := body.setTarget(&rollback); err != nil {
		return err
	}
	if body.From != nil {
		rollback.From = *body.From
		if rollback.From == 0 {
			return problem.Malformed.Because("the body: from is 0; give the from of a dry run, or omit it")
		}
	}
	if err := rollback.Check(); err != nil {
		return err
	}
	if err := to.call.Admit(r.Context(), rollbackNeeds(&rollback, dryRun)); err != nil {
		return err
	}
	if dryRun {
		return tryRollback(r.Context(), w, to.call, rollback, sensitiveFilter(r, to))
	}
	result, err := to.call.Rollback(r.Context(), rollback)
	if err != nil {
		return err
	}
	if rollback.ToRelease != "" {
		// After a rollback to a release, Current holds the release's revision.
		rollback.To = result.Current
	}
	return writeJSON(w, metaOfWrite(result), client.RollbackResult{
		To:       rollback.To,
		Revision: result.Revision,
		Changed:  int(result.Changes),
	})
}

// tryRollback serves the dry run of a rollback. It responds with the first page of the changes that the rollback
// would make. GET /v1/diff serves the other pages.
func tryRollback(
	ctx context.Context, w http.ResponseWriter, call *gate.Call, rollback config.Rollback, hides hideFunc,
) error {
	view, meta, err := call.TryRollback(ctx, rollback)
	if err != nil {
		return err
	}
	o := config.DiffOptions{Prefix: rollback.Prefix, From: view.Revision, To: rollback.To, ToRelease: rollback.ToRelease}
	w.Header()["Conclave-Dry-Run"] = dryRunOn
	if err := writeDiff(w, view, meta, rollback.Namespace, o, hides); err != nil {
		return problem.NotApplied(err)
	}
	return nil
}
