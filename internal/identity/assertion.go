package identity

import (
	"crypto/sha256"
	"net/http"
	"strings"

	"github.com/conclave-dev/conclave/pkg/access"
)

// asserted returns the resource for which the operator acts.
func (t *trust) asserted(header http.Header) (access.Caller, *Error) {
	token, ok := strings.CutPrefix(header.Get("Authorization"), "Bearer ")
	if !ok || !t.operators[sha256.Sum256([]byte(token))] {
		return anonymous, fail(UnknownToken, "%s needs the operator's token; remove the header, or check --operator-token-file", access.AssertionHeader)
	}
	assertion, err := access.ParseAssertion(strings.Join(header[access.AssertionHeader], ", "))
	if err != nil {
		return anonymous, fail(Malformed, "%v", err)
	}
	return assertion.Caller(), nil
}
