package identitytest

import (
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// ClientID is the audience of every ID token.
const ClientID = "conclave"

// Provider serves the discovery document and the key of an OpenID Connect provider over HTTPS.
// It has no sign-in: ID tokens come from its method Token.
type Provider struct {
	// Config is for IdentityFile.OIDC.
	Config admin.OIDC
	// Signer has the current key. Store another to rotate it.
	Signer atomic.Pointer[Issuer]
	// Fetches counts the requests for the discovery document.
	Fetches atomic.Int64
	// Broken, if set, answers every request.
	Broken atomic.Pointer[http.HandlerFunc]
}

// NewProvider starts a provider on loopback for the rest of the test.
func NewProvider(t testing.TB) *Provider {
	p := new(Provider)
	p.Signer.Store(New(t))
	server := httptest.NewTLSServer(http.HandlerFunc(p.serve))
	t.Cleanup(server.Close)
	p.Config = admin.OIDC{
		Issuer:   server.URL,
		ClientID: ClientID,
		CA:       string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})),
	}
	return p
}

func (p *Provider) serve(w http.ResponseWriter, r *http.Request) {
	base := "https://" + r.Host
	document := map[string]any{"keys": []json.RawMessage{p.Signer.Load().Key}}
	if r.URL.Path != "/keys" {
		p.Fetches.Add(1)
		document = map[string]any{
			"issuer":                 base,
			"authorization_endpoint": base + "/auth",
			"token_endpoint":         base + "/token",
			"jwks_uri":               base + "/keys",
		}
	}
	if broken := p.Broken.Load(); broken != nil {
		(*broken)(w, r)
		return
	}
	_ = json.NewEncoder(w).Encode(document) // The node reports a broken reply.
}

// Trust is an edit for Issuer.Publish that adds the provider.
func (p *Provider) Trust(file *admin.IdentityFile) { file.OIDC = &p.Config }

// Token returns a one-hour ID token for a verified address and its groups.
func (p *Provider) Token(email string, groups []string, edits ...func(claims map[string]any)) string {
	// The signer starts from a ServiceAccount token. This first edit turns its claims into an ID token's.
	toIDToken := func(claims map[string]any) {
		delete(claims, "kubernetes.io")
		delete(claims, "nbf")
		claims["iss"] = p.Config.Issuer
		claims["aud"] = ClientID
		claims["sub"] = "id-" + email
		claims["email"] = email
		claims["email_verified"] = true
		claims["groups"] = groups
	}
	allEdits := append([]func(map[string]any){toIDToken}, edits...)
	return p.Signer.Load().Token("", allEdits...)
}
