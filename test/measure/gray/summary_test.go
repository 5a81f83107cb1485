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
	got := faultSummary{resultSet: results}.markdown()
	for _, want := range []string{
		"| `cut:leader` | 4.0 % (2 runs: 2.0–6.0) | 7.0 % |",
		"| `reject:leader` | 3.0 % | – | – / – | 0 / – | cut off |",
		"| Conclave: watch | 4 s (1) | – |",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("markdown() =\n%s\nwant it to contain %q", got, want)
		}
	}
}

func TestSummaryKeepsUnmeasuredSystems(t *testing.T) {
	run := func(system, version string, failed int) *result {
		return &result{
			trial:       trial{System: system, scenario: scenario{noQuorum, leaderRole}},
			Version:     version,
			TimeOutside: map[string]time.Duration{"a": time.Duration(failed+1) * time.Second},
			Readers: []readerStats{
				{Name: plainReader, Requests: 100, Failed: failed},
				{Name: localReader, Requests: 100, Failed: failed + 2},
				{Name: writerName, Requests: 100, Failed: failed + 3},
			},
		}
	}
	watched := &result{
		trial:   trial{System: etcdName, scenario: scenario{"cut", leaderRole}},
		Version: "3.7.3",
		Readers: []readerStats{{Name: watchReader, MaxAge: time.Minute}},
	}
	others := resultSet{run(etcdName, "3.7.3", 20), run(consulName, "1.7.3", 30), watched}
	fresh := resultSet{
		run(conclaveName, "new", 10),
		{trial: trial{System: conclaveName, scenario: watched.scenario}, Version: "new"},
	}
	page := faultSummary{resultSet: append(resultSet{run(conclaveName, "old", 50)}, others...)}.markdown()
	_, want, _ := strings.Cut(faultSummary{resultSet: append(others, fresh...)}.markdown(), "\n")
	// The second round reads what the first has written.
	for range 2 {
		page = faultSummary{fresh, parseEarlierSummary(page)}.markdown()
		heading, got, _ := strings.Cut(page, "\n")
		if got != want {
			t.Errorf("markdown() =\n%s\nwant\n%s", got, want)
		}
		if want := "etcd 3.7.3 and Consul 1.7.3 were measured separately."; !strings.HasSuffix(heading, want) {
			t.Errorf("heading = %q, want it to end with %q", heading, want)
		}
	}
}

func TestWritePageKeepsOtherText(t *testing.T) {
	path := filepath.Join(t.TempDir(), "page.md")
	os.WriteFile(path, []byte("before\n"+faultsSection.begin()+"\nold\n"+faultsSection.end()+"\nafter\n"), 0o600)
	if err := faultsSection.write(path, "new\n"); err != nil {
		t.Fatal(err)
	}
	got, _ := os.ReadFile(path)
	want := "before\n" + faultsSection.begin() + "\n\nnew\n\n" + faultsSection.end() + "\nafter\n"
	if string(got) != want {
		t.Errorf("page = %q, want %q", got, want)
	}
}
