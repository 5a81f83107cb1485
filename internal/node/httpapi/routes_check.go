package httpapi

import (
	"net/http"

	"github.com/conclave-dev/conclave/internal/node/gate"
	"github.com/conclave-dev/conclave/internal/node/problem"
)

type checkReply struct {
	Revision uint64        `json:"revision"`
	Accepted bool          `json:"accepted"`
	Changed  int           `json:"changed"`
	Findings []findingBody `json:"findings"`
	More     bool          `json:"more,omitempty"`
}

type findingBody struct {
	Kind      string `json:"kind"`
	Severity  string `json:"severity"`
	Key       string `json:"key,omitempty"`
	OtherKey  string `json:"otherKey,omitempty"`
	Line      int    `json:"line,omitempty"`
	Column    int    `json:"column,omitempty"`
	Pointer   string `json:"pointer,omitempty"`
	ConfigSet string `json:"configSet,omitempty"`
	Message   string `json:"message"`
}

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
	reply := checkReply{Revision: standing.Revision, Accepted: found.Accepted, Changed: len(found.Changed), Findings: []findingBody{}, More: found.More}
	for _, f := range found.Findings {
		body := findingBody{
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
