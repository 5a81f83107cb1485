package gate

import (
	"context"

	"github.com/conclave-dev/conclave/pkg/config"
)

// ActionPurge is the Request.Method of a purge. In the audit log, it distinguishes a purge from a change of
// access rules.
const ActionPurge = "purge"

// Purge removes a namespace's history.
func (c *Call) Purge(ctx context.Context, change config.Purge) (config.Result, error) {
	return write(ctx, c, change, c.gate.store.Purge)
}
