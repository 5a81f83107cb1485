//go:build linux

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// saveRun stores a result in which the given number of 100 reads failed, and a watch was as many seconds behind.
func saveRun(t *testing.T, root, system, fault string, failed int, keepEarlier bool) {
	t.Helper()
	trials := []trial{{System: system, scenario: scenario{fault, leaderRole}}}
	if err := makeTrialDirs(root, trials, keepEarlier); err != nil {
		t.Fatal(err)
	}
	r := result{trial: trials[0], Readers: []readerStats{
		{Name: plainReader, Requests: 100, Failed: failed},
		{Name: watchReader, MaxAge: time.Duration(failed) * time.Second, MaxUnwarnedAge: time.Second},
	}}
	if err := r.save(); err != nil {
		t.Fatal(err)
	}
}

func TestSummaryAfterReruns(t *testing.T) {
	root := t.TempDir()
	saveRun(t, root, etcdName, "cut", 7, false)
	saveRun(t, root, conclaveName, "reject", 3, false)
	saveRun(t, root, conclaveName, "cut", 50, false)
	saveRun(t, root, conclaveName, "cut", 2, false)
	saveRun(t, root, conclaveName, "cut", 6, true)
	results, err := loadResults(root)
	if err != nil {
		t.Fatal(err)
	}
	got := results.summary()
	for _, want := range []string{
		"| `cut:leader` | 4.0 % (2 runs: 2.0–6.0) | 7.0 % |",
		"| `reject:leader` | 3.0 % | – |",
		"| Conclave: watch | 4 s (1) | – |",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("summary() =\n%s\nwant it to contain %q", got, want)
		}
	}
}

func TestWritePageKeepsOtherText(t *testing.T) {
	path := filepath.Join(t.TempDir(), "page.md")
	os.WriteFile(path, []byte("before\n"+beginMarker+"\nold\n"+endMarker+"\nafter\n"), 0o600)
	if err := writePage(path, "new\n"); err != nil {
		t.Fatal(err)
	}
	got, _ := os.ReadFile(path)
	if want := "before\n" + beginMarker + "\n\nnew\n\n" + endMarker + "\nafter\n"; string(got) != want {
		t.Errorf("page = %q, want %q", got, want)
	}
}
