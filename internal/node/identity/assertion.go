package identity

import (
	"crypto/sha256"
	"strings"

	"github.com/conclave-dev/conclave/pkg/access"
)

// HasOperator reports whether the node accepts an operator's token.
func (a *Authenticator) HasOperator() bool { return len(a.trust.Load().operators) > 0 }

// identifyAssertion checks the operator's token, and returns the Kubernetes resource for which the operator
// acts.
func (t *trust) identifyAssertion(c *Credentials) (access.Caller, *Error) {
	token, ok := strings.CutPrefix(c.authorization, "Bearer ")
	if !ok || !t.operators[sha256.Sum256([]byte(token))] {
		return anonymous, fail(UnknownToken, "%s needs the operator's token; remove the header, or check --operator-token-file",
			access.AssertionHeader)
	}
	assertion, err := access.ParseAssertion(strings.Join(c.assertion, ", "))
	if err != nil {
		return anonymous, fail(Malformed, "%v", err)
	}
	return assertion.Caller(), nil
}
