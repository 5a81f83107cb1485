package agent

import (
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestCopyOfRecreatedClusterBeatsOlderFallback(t *testing.T) {
	dir := t.TempDir()
	a, err := build(Options{To: dir + "/out", Copy: dir, Fallback: dir + "/fallback"})
	must(t, err)
	must(t, a.copies.save(client.NewCopy(a.copies.source, "c", &client.Document{Revision: 5, Bytes: []byte("new")})))
	old := client.NewCopy(a.copies.source, "c", &client.Document{Revision: 900, Bytes: []byte("old")})
	old.Time = old.Time.Add(-time.Hour)
	must(t, old.WriteFile(a.copies.fallbackPath))
	if !a.applyCopy(t.Context()) || a.status.From != "copy" {
		t.Errorf("started from %q", a.status.From)
	}
}
