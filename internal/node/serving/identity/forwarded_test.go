package identity_test

import (
	"net/http/httptest"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/serving/identity"
)

func TestForwardedCredentialsNeedTLS(t *testing.T) {
	for _, c := range []struct {
		url, from, authorization string
		servesHTTPS, want        bool
	}{
		{"https://cfg/", "192.0.2.1:1", "", true, true},
		{"http://cfg/", "127.0.0.1:1", "Bearer x", true, true},
		{"http://cfg/", "192.0.2.1:1", "Bearer x", true, false}, // The peer must refuse it as plaintext.
		{"http://cfg/", "127.0.0.1:1", "Bearer x", false, false},
		{"http://cfg/", "127.0.0.1:1", "", true, false},
	} {
		r := httptest.NewRequest("GET", c.url, nil)
		r.RemoteAddr = c.from
		r.Header.Set("Authorization", c.authorization)
		forwarded := identity.New(identity.Options{HTTPS: c.servesHTTPS}).Forwarded(identity.CredentialsOf(r))
		if got := forwarded.NeedTLS(); got != c.want {
			t.Errorf("%+v: NeedTLS = %t, want %t", c, got, c.want)
		}
	}
}
