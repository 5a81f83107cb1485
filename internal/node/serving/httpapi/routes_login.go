package httpapi

import (
	"net/http"

	"github.com/conclave-dev/conclave/internal/node/serving/identity"
)

// getLogin serves /v1/login, which names the OpenID Connect provider at which people sign in.
func (h *Handler) getLogin(w http.ResponseWriter, _ *http.Request, _ target) error {
	var login identity.Login
	if h.Identity != nil {
		login = h.Identity.Login()
	}
	return writeJSON(w, h.gate.Standing(), login)
}
