package httpapi

import (
	"net/http"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/lint"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// postCheck serves /v1/check, the dry run of a transaction. It responds with the findings: the errors and
// warnings that the write would cause. It writes nothing, so every error is marked as not applied.
func (h *Handler) postCheck(w http.ResponseWriter, r *http.Request, to target) error {
	schemasOnly, err := readFlag(to.query, "schemas-only")
	if err != nil {
		return problem.NotApplied(err)
	}
	rawBody, err := h.gate.ReadBody(r.Body, r.ContentLength, min(maxTxnBytes, h.MaxBodyBytes))
	if err != nil {
		return problem.NotApplied(err)
	}
	defer rawBody.Release()
	var txn config.Txn
	if schemasOnly {
		txn, err = admitSchemaCheck(r.Context(), to.call, rawBody.Bytes)
	} else {
		_, txn, err = admitTxn(r.Context(), to.call, rawBody.Bytes)
	}
	// Free the raw bytes, but keep their memory reservation for the decoded values until the dry run returns.
	rawBody.Bytes = nil
	if err != nil {
		return problem.NotApplied(err)
	}
	inspect := to.call.Inspect
	if schemasOnly {
		inspect = to.call.InspectSchemas
	}
	inspection, meta, err := inspect(r.Context(), txn)
	rawBody.Release()
	if err != nil {
		return problem.NotApplied(err)
	}
	// This is no finding, because scripts compare the findings that txn --dry-run prints.
	if !schemasOnly {
		if warning := to.call.UndoWarning(txn); warning != "" {
			w.Header().Set("Conclave-Undo-Warning", warning)
		}
	}
	if format := formatOfSinglePut(txn); format != "" {
		w.Header().Set("Conclave-Format", string(format))
	}
	reply := client.CheckResult{
		Revision: meta.Revision,
		Accepted: inspection.Accepted,
		Changed:  len(inspection.Changed),
		Findings: []client.Finding{},
		More:     inspection.More,
		Schemas:  inspection.Schemas,
	}
	_, wantsKeywords := preference(r, "keywords") // Released OpenAPI schemas forbid new fields.
	for _, f := range inspection.Findings {
		body := client.Finding{
			Kind:     string(f.Kind),
			Rule:     f.Rule,
			Severity: "error",
			Key:      f.Key,
			OtherKey: f.OtherKey,
			Line:     f.Line,
			Column:   f.Column,
			Pointer:  f.Pointer,
			Message:  f.Message,
		}
		if wantsKeywords {
			body.Keyword = f.Keyword
		}
		if f.Warning {
			body.Severity = "warning"
		}
		if f.Kind == lint.FindingOwner {
			body.ConfigSet = inspection.Owners[f.Key]
		}
		reply.Findings = append(reply.Findings, body)
	}
	return writeJSON(w, meta, reply)
}

// formatOfSinglePut returns the format in which the node parses the value of a transaction with one put, or "". The
// console's editor needs the format for its colours and its cursor.
func formatOfSinglePut(txn config.Txn) document.Format {
	if len(txn.Then) != 1 || len(txn.Else) > 0 || txn.Then[0].Kind != config.OperationPut {
		return ""
	}
	return document.FileFormat(document.Part{Key: txn.Then[0].Key, MediaType: txn.Then[0].MediaType})
}
