package httpapi

import (
	"net/http"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// A preview lists keys until it has this many, or this many bytes of values.
	maxPreviewKeys  = config.MaxTxnOperations
	maxPreviewBytes = 2 * config.MaxValueBytes
)

// previewHead is a revert's preview without its changes. Reverts is the revision to undo, which Time, By and
// Reason describe. Revision is the store's current revision.
type previewHead struct {
	Namespace string `json:"namespace"`
	Reverts   uint64 `json:"reverts"`
	Revision  uint64 `json:"revision"`
	Time      string `json:"time"`
	By        string `json:"by,omitempty"`
	Reason    string `json:"reason,omitempty"`
	Changed   int    `json:"changed"`
	Conflicts int    `json:"conflicts"`
}

// undoHead is a key of a preview without its entries. Conflict is set if the key has changed again since the
// revision. Refusal then says why the two changes can't be merged, if they can't.
type undoHead struct {
	Key      string `json:"key"`
	Change   string `json:"change"`
	Conflict bool   `json:"conflict,omitempty"`
	Refusal  string `json:"refusal,omitempty"`
}

// postRevert serves /v1/revert/{namespace}. It undoes one revision's changes with a new revision. With dry-run,
// it responds with a preview instead.
func (h *Handler) postRevert(w http.ResponseWriter, r *http.Request, to target) error {
	dryRun, err := readFlag(to.query, "dry-run")
	if err != nil {
		return err
	}
	revert := config.Revert{Namespace: to.namespace}
	if revert.Idempotency, err = readIdempotencyKey(r.Header); err != nil {
		return err
	}
	if err := checkDryRun(dryRun, revert.Idempotency); err != nil {
		return err
	}
	var body struct {
		Revision uint64 `json:"revision"`
	}
	if err := h.readJSON(r, maxRollbackBytes, &body); err != nil {
		return err
	}
	revert.Revision = body.Revision
	if revert.Revision == 0 {
		return problem.Malformed.Because("the body: revision is missing or 0; give the revision to undo")
	}
	if dryRun {
		if err := h.gate.EnterLargeRead(r.Context()); err != nil { // A preview stays in memory until it is read.
			return problem.NotApplied(err)
		}
		defer h.gate.LeaveLargeRead()
		plan, meta, err := to.call.TryRevert(r.Context(), revert)
		if err == nil {
			to.call.WarnOfRevertFields(r.Context(), revert.Namespace, meta.Revision, plan)
			writePreview(w, meta, revert, plan)
		}
		return err
	}
	result, err := to.call.Revert(r.Context(), revert)
	if err != nil {
		return err
	}
	return writeJSON(w, metaOfWrite(result), client.RevertResult{
		Reverted: revert.Revision,
		Revision: result.Revision,
		Changed:  int(result.Changes),
	})
}

// writePreview responds to a revert's dry run with the changes that the revert would make.
func writePreview(w http.ResponseWriter, meta config.Standing, revert config.Revert, plan config.RevertPlan) {
	var listed []config.Undo
	size := 0
	for _, u := range plan.Undos[:min(len(plan.Undos), maxPreviewKeys)] {
		// Now is the live entry. Then is the entry to restore. After a conflict, Merged is Now without the
		// revision's change.
		for _, e := range []*config.Entry{u.Now, u.Then, u.Merged} {
			if e != nil {
				size += len(e.Value)
			}
		}
		if size > maxPreviewBytes {
			break
		}
		listed = append(listed, u)
	}
	w.Header()["Conclave-Dry-Run"] = dryRunOn
	out := newJSONWriter(w, meta, jsonMediaType)
	out.openObject(previewHead{
		Namespace: revert.Namespace,
		Reverts:   revert.Revision,
		Revision:  meta.Revision,
		Time:      formatMillis(plan.TimeMillis),
		By:        plan.Author,
		Reason:    plan.Reason,
		Changed:   len(plan.Undos),
		Conflicts: plan.Conflicts,
	})
	out.array("changes", len(listed), func(i int) {
		u := listed[i]
		out.openObject(undoHead{Key: u.Key, Change: changeName(u.Now, u.Then), Conflict: u.Conflict, Refusal: u.Refusal})
		out.beforeAndAfter(revert.Namespace, u.Now, u.Then)
		if u.Merged != nil {
			out.text(`,"merged":`)
			out.entry(revert.Namespace, u.Merged)
		}
		out.text("}")
	})
	out.text("}")
	out.end()
}
