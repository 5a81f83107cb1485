package bounded

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestAReadIsWholeOrRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "four")
	if err := os.WriteFile(path, []byte("1234"), 0o600); err != nil {
		t.Fatal(err)
	}
	if data, err := ReadFile(path, 4); string(data) != "1234" || err != nil {
		t.Errorf("at the limit: %q, %v", data, err)
	}
	if data, err := ReadFile(path, 3); data != nil || !errors.Is(err, ErrTooLong) ||
		!strings.HasSuffix(err.Error(), "four is longer than 3 bytes") {
		t.Errorf("above the limit: %q, %v", data, err)
	}
}

func TestABackoffDoublesUpToItsLimitAndEndsWithItsContext(t *testing.T) {
	b := Backoff{Min: time.Hour, Max: 5 * time.Hour}
	for _, want := range []time.Duration{1, 2, 4, 5, 5} {
		if got := b.Next(); got != want*time.Hour {
			t.Errorf("got %v, want %d hours", got, want)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if b.Wait(ctx) {
		t.Error("the wait outlasted its context")
	}
}
