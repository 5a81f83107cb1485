//go:build unix

package agent

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

// localReadResult returns a local read that is an hour old.
func localReadResult(a *Agent, clusterID string, revision uint64) readResult {
	document := &client.Document{Revision: revision, ETag: `"local"`, Bytes: []byte("local")}
	return a.request.newReadResult(clusterID, document, client.Standing{Consistency: client.Local, Staleness: time.Hour})
}

func TestLocalReadKeepsNewerCopy(t *testing.T) {
	for _, c := range []struct {
		clusterID string
		revision  uint64
		want      string
	}{
		{"same", 4, "copy"},
		{"", 4, "copy"},
		{"same", 5, "local"},
		{"same", 6, "local"},
		{"other", 4, "copy"},
		{"other", 6, "copy"},
	} {
		dir := t.TempDir()
		a, err := build(Options{To: dir + "/out", Copy: dir})
		must(t, err)
		document := &client.Document{Revision: 5, Bytes: []byte("copy")}
		must(t, a.copies.save(client.NewCopy(a.copies.source, "same", document)))
		results := make(chan readResult, 1)
		results <- localReadResult(a, c.clusterID, c.revision)
		must(t, a.awaitFirst(t.Context(), results))
		saved, err := client.ReadCopy(a.copies.ownPath)
		must(t, err)
		if a.status.From != c.want || string(saved.Document) != c.want {
			t.Errorf("%+v: started from %q and saved %q, want %q", c, a.status.From, saved.Document, c.want)
		}
	}
}

func TestLocalReadOfLaterClusterReplacesCopy(t *testing.T) {
	dir := t.TempDir()
	a, err := build(Options{To: dir + "/out", Copy: dir})
	must(t, err)
	saved := client.NewCopy(a.copies.source, "old", &client.Document{Revision: 5, Bytes: []byte("copy")})
	saved.Time = time.Now().Add(-2 * time.Hour)
	must(t, a.copies.save(saved))
	if err := a.receive(t.Context(), localReadResult(a, "new", 1)); err != nil {
		t.Errorf("receive = %v, want the read accepted", err)
	}
}

// An init container may have just written a placeholder or a default.
func TestFallbackReplacesRecentFile(t *testing.T) {
	for _, content := range []string{"", "default"} {
		out := t.TempDir() + "/out"
		must(t, os.WriteFile(out, []byte(content), 0o600))
		a, err := build(Options{To: out, FirstRead: client.ReadOptions{StaleIfError: 24 * time.Hour}})
		must(t, err)
		err = a.receive(t.Context(), localReadResult(a, "", 1))
		if err != nil || !fileHas(out, []byte("local"), anyMode) {
			t.Errorf("receive over a file %q = %v, want the file replaced", content, err)
		}
	}
}

func TestFallbackReplacesRecentTree(t *testing.T) {
	o := Options{ToDir: t.TempDir(), FirstRead: client.ReadOptions{StaleIfError: 24 * time.Hour}}
	must(t, offer(t, treeAgent(t, o), archive(t, files{"app.conf": "default"})))
	restarted := treeAgent(t, o)
	fallback := localReadResult(restarted, "", 1)
	fallback.document.Document = []byte(archive(t, files{"app.conf": "local"}))
	must(t, restarted.receive(t.Context(), fallback))
	expectFiles(t, o.ToDir, files{"app.conf": "local"})
}

func TestLocalReadCountsAsStale(t *testing.T) {
	a, err := build(Options{To: t.TempDir() + "/out"})
	must(t, err)
	must(t, a.receive(t.Context(), localReadResult(a, "", 1)))
	if got := time.Since(a.status.StaleSince).Truncate(time.Hour); got != time.Hour {
		t.Errorf("stale for %v, want 1h", got)
	}
	must(t, offer(t, a, "local"))
	if !a.status.StaleSince.IsZero() {
		t.Errorf("after a linearizable read: StaleSince = %v, want zero", a.status.StaleSince)
	}
}

func TestLocalReadKeepsDenial(t *testing.T) {
	dir := t.TempDir()
	a, err := build(Options{To: dir + "/out", Copy: dir})
	must(t, err)
	must(t, a.copies.recordDenial(&client.Error{Code: client.CodeForbidden}))
	err = a.receive(t.Context(), localReadResult(a, "", 1))
	if !errors.Is(err, client.CodeForbidden) || !exists(a.copies.ownPath+deniedSuffix) {
		t.Errorf("receive = %v, want the denial, and its marker still on disk", err)
	}
}

func TestFirstReadTimeoutKeepsLastResponse(t *testing.T) {
	a, err := build(Options{To: t.TempDir() + "/out"})
	must(t, err)
	a.options.Wait = time.Millisecond
	a.NoteRetry(&client.Error{Code: client.CodeNoLeader}, 0)
	a.NoteRetry(&client.Error{Err: errors.New("connection refused")}, 0)
	err = a.awaitFirst(t.Context(), nil)
	if !errors.Is(err, ErrUnavailable) || !errors.Is(err, client.CodeNoLeader) {
		t.Errorf("awaitFirst = %v, want ErrUnavailable with no_leader", err)
	}
}
