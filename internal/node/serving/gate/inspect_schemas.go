package gate

import (
	"context"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// InspectSchemas validates the puts in txn.Then against every schema that covers their keys. Its findings depend on
// no stored value, so the caller needs only the read permission on those keys.
//
// It also lists the prefixes of the schemas that cover one of the keys, or that the caller may read.
func (c *Call) InspectSchemas(ctx context.Context, txn config.Txn) (Inspection, config.Standing, error) {
	namespace, puts := txn.Namespace, txn.Then
	view, meta, err := c.View(ctx, config.ReadOptions{})
	if err != nil {
		return Inspection{}, meta, err
	}
	// Without a condition, the Else branch never runs, and a dry run applies only the schemas to such a branch.
	inspection, err := c.inspect(ctx, view, config.Txn{Namespace: namespace, Else: puts})
	if err != nil {
		return Inspection{}, meta, err
	}
	inspection.Findings = slices.DeleteFunc(inspection.Findings, func(f config.Finding) bool {
		return f.Kind != config.FindingSchema // The memory limit concerns only a write.
	})
	inspection.Accepted = len(inspection.Findings) == 0
	for _, schema := range view.Schemas(namespace) {
		isCovered := func(put config.Operation) bool { return strings.HasPrefix(put.Key, schema.Prefix) }
		readSchema := access.Need{Right: access.Read, Namespace: namespace, Name: schema.Prefix, Prefix: true}
		if slices.ContainsFunc(puts, isCovered) || c.May(readSchema) {
			inspection.Schemas = append(inspection.Schemas, schema.Prefix)
		}
	}
	return inspection, meta, nil
}
