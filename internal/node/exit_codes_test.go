package node

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/admin"
)

func TestExitCodeForCorruptData(t *testing.T) {
	c := newTestCluster(t)
	c.startAll()
	for i := range 3 {
		c.stop(i)
	}
	file := filepath.Join(c.dir(1), "identity")
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, text[:len(text)/2], 0o600); err != nil {
		t.Fatal(err)
	}
	err = Run(t.Context(), c.options(1), nil)
	if got := ExitCode(err); got != admin.ExitDamaged {
		t.Errorf("with half an identity the node ends with %v, code %d, want %d", err, got, admin.ExitDamaged)
	}

	taken := c.options(0)
	taken.HTTP = "127.0.0.1:no"
	if got := ExitCode(Run(t.Context(), taken, nil)); got != 1 {
		t.Errorf("options that are wrong end with code %d, want 1", got)
	}
	if got := ExitCode(errors.New(http.StatusText(http.StatusTeapot))); got != 1 {
		t.Errorf("any other error ends with code %d, want 1", got)
	}
}
