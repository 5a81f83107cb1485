//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

const resultFile = "result.json"

// A result holds the measurements of one trial: one fault on one new cluster. In JSON, its durations are
// nanoseconds.
type result struct {
	trial
	Version string
	// Victim is the name of the member that the fault hit.
	Victim     string
	FaultStart time.Time
	// Jitter is the longest delay of the harness's own timer. It shows how busy the machine was.
	Jitter      time.Duration
	LoadAverage float64
	// CPU is the CPU time of the harness, the members and the sidecars.
	CPU time.Duration
	// TimeOutside is how long each member was outside the Service, during and after the fault. The Service
	// imitates a Kubernetes Service: a member that is unready is outside it.
	TimeOutside map[string]time.Duration
	// OutsideAtHeal lists the members that were outside the Service when the fault ended.
	OutsideAtHeal []string
	// NeverReturned lists the members that were still outside when the trial ended.
	NeverReturned []string
	// History is the result of the linearizability check. It is nil for etcd and Consul.
	History *historyStats
	// Events lists the members' changes since the fault began, such as "6.2s a unready".
	Events  []string
	Readers []readerStats
	// Counts holds a scene's measurements, by the names of its measures.
	Counts map[string]int64 `json:",omitempty"`
	// Leader is the name of the member that led when a scene began.
	Leader string `json:",omitempty"`
}

// reader returns the statistics of a reader, and false if the system has no such reader.
func (r *result) reader(name string) (readerStats, bool) {
	for _, stats := range r.Readers {
		if stats.Name == name {
			return stats, true
		}
	}
	return readerStats{}, false
}

// secondsOutside returns the sum of the members' times outside the Service.
func (r *result) secondsOutside() float64 {
	var sum time.Duration
	for _, outside := range r.TimeOutside {
		sum += outside
	}
	return sum.Seconds()
}

// check returns an error if Conclave broke a guarantee, or didn't pass a scene.
func (r *result) check() error {
	if r.Scene != nil {
		return r.checkScene()
	}
	if r.History != nil && r.History.Violation != "" {
		return fmt.Errorf("%s: the history in %s failed its check: %s", r.title(), r.Dir, r.History.Violation)
	}
	if r.System == conclaveName && len(r.NeverReturned) > 0 {
		return fmt.Errorf("%s: the members %v didn't return to the Service; the logs are in %s",
			r.title(), r.NeverReturned, r.Dir)
	}
	return nil
}

// details returns the result as text, with a line for each reader.
func (r *result) details() string {
	if r.Scene != nil {
		return r.sceneDetails()
	}
	var text strings.Builder
	fmt.Fprintf(&text, "%s (victim %s, jitter %.1f s, load %.1f, CPU %.1f s)\n",
		r.title(), r.Victim, r.Jitter.Seconds(), r.LoadAverage, r.CPU.Seconds())
	fmt.Fprintf(&text, "events: %s\n", strings.Join(r.Events, "; "))
	fmt.Fprintf(&text, "outside the Service: %.0f s; all back: %t\n", r.secondsOutside(), len(r.NeverReturned) == 0)
	if h := r.History; h != nil {
		fmt.Fprintf(&text, "history: %d writes, %d reads, %d forwarded; linearizable: %t\n",
			h.Writes, h.Reads, h.Forwarded, h.Violation == "")
	}
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "reader\tfailed\tslow\tlongest s\tage s\tunwarned s\terrors")
	for _, s := range r.Readers {
		counts := fmt.Sprintf("%d/%d\t%d\t%.1f", s.Failed, s.Requests, s.Slow, s.MaxLatency.Seconds())
		// This reader waits for changes, so its request count and its latency say little.
		if s.Waits {
			counts = fmt.Sprintf("%d\t-\t-", s.Failed)
		}
		kinds := strings.Join(slices.Sorted(maps.Keys(s.Errors)), ", ")
		fmt.Fprintf(table, "%s\t%s\t%.1f\t%.1f\t%.60s\n",
			s.Name, counts, s.MaxAge.Seconds(), s.MaxUnwarnedAge.Seconds(), kinds)
	}
	_ = table.Flush() // A strings.Builder never fails.
	return text.String()
}

func (r *result) save() error {
	encoded, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.Dir, resultFile), encoded, 0o644)
}

// makeTrialDirs gives each trial a new directory, ROOT/DIRNAME/RUN. Unless keepEarlier is set, it
// first deletes the earlier runs of the same system and scenario.
func makeTrialDirs(root string, trials []trial, keepEarlier bool) error {
	cleared := map[string]bool{}
	for i, t := range trials {
		parent := filepath.Join(root, t.dirName())
		if !keepEarlier && !cleared[parent] {
			if err := os.RemoveAll(parent); err != nil {
				return err
			}
			cleared[parent] = true
		}
		if err := os.MkdirAll(parent, 0o755); err != nil {
			return err
		}
		dir, err := makeNumberedDir(parent)
		if err != nil {
			return err
		}
		trials[i].Dir = dir
	}
	return nil
}

// makeNumberedDir creates the subdirectory with the lowest free number.
func makeNumberedDir(parent string) (string, error) {
	for number := 1; ; number++ {
		dir := filepath.Join(parent, fmt.Sprint(number))
		if err := os.Mkdir(dir, 0o755); !errors.Is(err, os.ErrExist) {
			return dir, err
		}
	}
}

// A resultSet holds the results of several trials.
type resultSet []*result

func loadResults(root string) (resultSet, error) {
	paths, err := filepath.Glob(filepath.Join(root, "*", "*", resultFile))
	if err != nil {
		return nil, err
	}
	var results resultSet
	for _, path := range paths {
		encoded, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		var r result
		if err := json.Unmarshal(encoded, &r); err != nil {
			return nil, fmt.Errorf("%s: %w; run that trial again", path, err)
		}
		results = append(results, &r)
	}
	return results, nil
}

func (rs resultSet) ofSystem(system string) resultSet {
	return slices.DeleteFunc(slices.Clone(rs), func(r *result) bool { return r.System != system })
}

// of returns the runs of one scenario on one system.
func (rs resultSet) of(system string, s scenario) resultSet {
	return slices.DeleteFunc(rs.ofSystem(system), func(r *result) bool { return r.scenario != s })
}

func (rs resultSet) check() error {
	var err error
	for _, r := range rs {
		err = errors.Join(err, r.check())
	}
	return err
}
