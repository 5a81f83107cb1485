package identity

import (
	"crypto/sha256"
	"strings"

	"github.com/conclave-dev/conclave/pkg/access"
)

// HasOperator reports whether the node accepts an operator's token.
func (a *Authenticator) HasOperator() bool { return len(a.trust.Load().operators) > 0 }

// identifyAssertion authenticates a request in which the operator asserts, in access.AssertionHeader, that it
// acts for a Kubernetes resource such as a ConfigSet. It checks the operator's token, and returns that resource
// as the caller.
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
