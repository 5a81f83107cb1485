package gate

import (
	"errors"

	"github.com/conclave-dev/conclave/internal/node/serving/identity"
	"github.com/conclave-dev/conclave/pkg/config"
)

// ErrForwarded is the error with which a hedge ends a read after a peer has served it.
var ErrForwarded = errors.New("a peer served the read")

// SetHedge gives the call's linearizable reads an alternative to a slow read barrier, such as asking a peer. See
// config.ReadOptions.Hedge.
func (c *Call) SetHedge(hedge config.Hedge) { c.hedge = hedge }

// ForwardedCredentials returns the request's credentials for a peer to verify.
func (c *Call) ForwardedCredentials() identity.ForwardedCredentials {
	return c.gate.options.Identity.Forwarded(c.request.Credentials)
}

// SkipAudit keeps End from counting and auditing the call. The peer that served the read has done both.
func (c *Call) SkipAudit() { c.recorded = c.decision }
