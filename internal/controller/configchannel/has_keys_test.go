package configchannel

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

func TestHasKeysOutsideRelease(t *testing.T) {
	for code, wantError := range map[string]bool{"invalid_release": false, "invalid_prefix": true} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprintf(w, `{"status":400,"code":%q,"outcome":"rejected"}`, code)
		}))
		t.Cleanup(node.Close)
		c, err := store.New(store.Options{Endpoints: []string{node.URL}})
		if err != nil {
			t.Fatal(err)
		}
		p := &reconciler{store: &configsync.Store{Client: c, Namespace: "shop"}, observedPrefixes: []string{"app/"}}
		got, err := p.releaseMatchesKeys(t.Context(), "prod-r8")
		if got || (err != nil) != wantError {
			t.Errorf("%s: got %v and error %v, want false and an error: %v", code, got, err, wantError)
		}
		c.Close()
	}
}
