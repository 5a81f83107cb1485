package httpapi

import (
	"net/http"

	"github.com/conclave-dev/conclave/internal/node/gate"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/client"
)

// postCheck serves /v1/check, the dry run of a transaction.
func (h *Handler) postCheck(w http.ResponseWriter, r *http.Request, to target) error {
	held, err := h.gate.ReadBody(r.Body, r.ContentLength, min(maxTxnBytes, h.MaxBodyBytes))
	if err != nil {
		return problem.Harmless(err)
	}
	defer held.Release()
	_, txn, err := admitTxn(r.Context(), to.call, held.Bytes)
	held.Bytes = nil
	if err != nil {
		return problem.Harmless(err)
	}
	found, standing, err := to.call.Inspect(r.Context(), txn)
	held.Release()
	if err != nil {
		return problem.Harmless(err)
	}
	reply := client.CheckResult{
		Revision: standing.Revision, Accepted: found.Accepted, Changed: len(found.Changed),
		Findings: []client.Finding{}, More: found.More,
	}
	for _, f := range found.Findings {
		body := client.Finding{
			Kind: string(f.Kind), Severity: "error", Key: f.Key, OtherKey: f.OtherKey,
			Line: f.Line, Column: f.Column, Pointer: f.Pointer, Message: f.Message,
		}
		if f.Warning {
			body.Severity = "warning"
		}
		if f.Kind == gate.FindingOwner {
			body.ConfigSet = found.Owners[f.Key]
		}
		reply.Findings = append(reply.Findings, body)
	}
	return writeJSON(w, standing, reply)
}
