package raftcluster

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"k8s.io/client-go/rest"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
)

// Members verify ServiceAccount tokens without calling the API server. This file fetches what they need for
// that: the issuer's name and its public signing keys, the key set.
//
// jwksURL is a setting of the operator. The issuer belongs to the Kubernetes cluster, and a tenant must not choose
// addresses that the operator calls.

// Limits of one read of the issuer and its keys.
const (
	keySetTimeout      = 3 * time.Second
	keySetBytesMax     = 256 << 10
	keySetRedirectsMax = 3
)

const discoveryPath = "/.well-known/openid-configuration"

// keySource reads the token issuer and its signing keys, once for all clusters.
type keySource struct {
	apiServer rest.Interface
	// token or tokenFile holds the operator's own token. Both may be empty.
	token, tokenFile string
	// jwksURL, if set, replaces the API server's key set.
	jwksURL string
	// transport reaches the issuer and jwksURL, and adds no credentials. nil is the default transport.
	transport http.RoundTripper

	mu   sync.Mutex
	last plan.KeySetRead
}

// issuerDocument holds the fields of an OIDC discovery document or of a key set (JWKS).
type issuerDocument struct {
	Issuer  string            `json:"issuer"`
	JWKSURI string            `json:"jwks_uri"`
	Keys    []json.RawMessage `json:"keys"`
}

// ownToken describes the operator's ServiceAccount token, as a sample of the tokens that pods get. It is zero if
// the operator has no token.
type ownToken struct {
	keyID, issuer string
	audiences     []string
}

// current returns the cached key set. It first refreshes the cache if the cluster needs newer keys.
func (s *keySource) current(ctx context.Context, o *plan.Observed) plan.KeySetRead {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !plan.KeySetDue(o, s.last) {
		return s.last
	}
	sample := s.readOwnToken()
	s.last.Tried = o.Now
	s.last.ReadError = ""
	s.last.APIAudiences = sample.audiences
	if set, err := s.read(ctx, sample, o.Now); err != nil {
		s.last.ReadError = err.Error()
	} else {
		s.last.KeySet = set
	}
	return s.last
}

// readOwnToken parses the operator's token. It rereads the file each time, because the kubelet renews it. It
// verifies no signature: the token is the operator's own credential.
func (s *keySource) readOwnToken() ownToken {
	token := s.token
	if text, err := os.ReadFile(s.tokenFile); err == nil {
		token = string(text)
	}
	parts := strings.Split(strings.TrimSpace(token), ".")
	if len(parts) != 3 { // A JWT has a header, claims and a signature.
		return ownToken{}
	}
	var header struct{ Kid string }
	if err := decodeTokenPart(parts[0], &header); err != nil {
		return ownToken{}
	}
	var claims struct {
		Iss, Sub string
		Aud      []string
	}
	if err := decodeTokenPart(parts[1], &claims); err != nil {
		return ownToken{}
	}
	// A person's token or a legacy token, which has no audience, says nothing about pods.
	if !strings.HasPrefix(claims.Sub, "system:serviceaccount:") || len(claims.Aud) == 0 {
		return ownToken{}
	}
	return ownToken{keyID: header.Kid, issuer: claims.Iss, audiences: claims.Aud}
}

// decodeTokenPart decodes the header or the claims of a JWT.
func decodeTokenPart(part string, into any) error {
	text, err := base64.RawURLEncoding.DecodeString(part)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

// read fetches the key set. The operator's own token serves as a test: a set that lacks its key wouldn't verify
// the pods' tokens either.
//
// If jwksURL is set, the keys come from there. Otherwise read asks the API server. It asks the issuer only if
// the API server's set fails the test, because pods often can't reach the issuer.
func (s *keySource) read(ctx context.Context, sample ownToken, now time.Time) (plan.KeySet, error) {
	ctx, cancel := context.WithTimeout(ctx, keySetTimeout)
	defer cancel()
	if s.jwksURL != "" {
		issuer := issuerDocument{Issuer: sample.issuer}
		if sample.issuer == "" {
			if err := s.getFromAPI(ctx, discoveryPath, &issuer); err != nil {
				return plan.KeySet{}, err
			}
		}
		return s.fetchKeySet(ctx, s.jwksURL, issuer.Issuer, sample, now)
	}
	// Both responses decode into one value: the first gives the issuer, and the second the keys.
	var api issuerDocument
	for _, path := range []string{discoveryPath, "/openid/v1/jwks"} {
		if err := s.getFromAPI(ctx, path, &api); err != nil {
			return plan.KeySet{}, err
		}
	}
	set, err := plan.NewKeySet(api.Issuer, api.Keys, now)
	// Use the API server's set if it passes the test, or if there is no token to test it with.
	if sample.keyID == "" || set.Keys[sample.keyID] != nil {
		return set, err
	}
	if set, err = s.discover(ctx, sample, now); err != nil {
		return set, fmt.Errorf("the API server doesn't list key %q of the operator's own token. Let the operator reach the issuer, or set the chart value jwksURL: %w", sample.keyID, err)
	}
	return set, nil
}

// discover fetches the key set from the issuer of the operator's own token, by OIDC discovery.
func (s *keySource) discover(ctx context.Context, sample ownToken, now time.Time) (plan.KeySet, error) {
	var document issuerDocument
	if err := s.getFromURL(ctx, strings.TrimSuffix(sample.issuer, "/")+discoveryPath, &document); err != nil {
		return plan.KeySet{}, err
	}
	if document.Issuer != sample.issuer {
		return plan.KeySet{}, fmt.Errorf("the discovery document of %s names another issuer, %.200q",
			sample.issuer, document.Issuer)
	}
	return s.fetchKeySet(ctx, document.JWKSURI, sample.issuer, sample, now)
}

// fetchKeySet fetches the key set at url. If the operator has a token, the set must include that token's key.
func (s *keySource) fetchKeySet(
	ctx context.Context, url, issuer string, sample ownToken, now time.Time,
) (plan.KeySet, error) {
	var document issuerDocument
	if err := s.getFromURL(ctx, url, &document); err != nil {
		return plan.KeySet{}, err
	}
	set, err := plan.NewKeySet(issuer, document.Keys, now)
	if err == nil && sample.keyID != "" && set.Keys[sample.keyID] == nil {
		err = fmt.Errorf("key %q of the operator's own token is missing", sample.keyID)
	}
	if err != nil {
		return plan.KeySet{}, fmt.Errorf("%s: %w", url, err)
	}
	return set, nil
}

func (s *keySource) getFromAPI(ctx context.Context, path string, into *issuerDocument) error {
	body, err := s.apiServer.Get().AbsPath(path).Stream(ctx)
	if err == nil {
		defer body.Close()
		err = json.NewDecoder(io.LimitReader(body, keySetBytesMax)).Decode(into)
	}
	if err != nil {
		return fmt.Errorf("GET %s: %w", path, err)
	}
	return nil
}

// getFromURL fetches and decodes a JSON document. It accepts only HTTPS, because anyone who can alter the keys can
// forge tokens.
func (s *keySource) getFromURL(ctx context.Context, url string, into *issuerDocument) error {
	checkRequest := func(request *http.Request, via []*http.Request) error {
		if request.URL.Scheme != "https" || len(via) > keySetRedirectsMax {
			return errors.New("signing keys need an https URL and at most 3 redirects")
		}
		return nil
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err == nil {
		err = checkRequest(request, nil)
	}
	if err != nil {
		return fmt.Errorf("GET %.200q: %w", url, err)
	}
	response, err := (&http.Client{Transport: s.transport, CheckRedirect: checkRequest}).Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("status %d", response.StatusCode)
	}
	decodeErr := json.NewDecoder(io.LimitReader(response.Body, keySetBytesMax)).Decode(into)
	if err = cmp.Or(err, decodeErr); err != nil {
		return fmt.Errorf("GET %s: %w", url, err)
	}
	return nil
}
