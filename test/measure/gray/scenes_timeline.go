//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const timelinePeriod = 5 * time.Second

// A timeline writes what happens in a scene into timeline.log, and with -v to standard error. No result depends
// on it, so it ignores write errors.
type timeline struct {
	stage *stage
	file  *os.File
}

func newTimeline(s *stage) (*timeline, error) {
	file, err := os.Create(filepath.Join(s.trial.Dir, "timeline.log"))
	return &timeline{stage: s, file: file}, err
}

func (t *timeline) close() {
	_ = t.file.Close()
}

// printf writes a line with the time since the scene began.
func (t *timeline) printf(format string, arguments ...any) {
	offset, _ := t.stage.faultOffset(time.Now())
	line := fmt.Sprintf("%5.1fs %s\n", offset.Seconds(), fmt.Sprintf(format, arguments...))
	_, _ = t.file.WriteString(line)
	if t.stage.setup.PrintTimeline {
		fmt.Fprint(os.Stderr, line)
	}
}

// run regularly writes each member's state until ctx ends: whether it is in the Service, its readers, its reports
// of staleness, and the millicores that it has used since the previous line.
func (t *timeline) run(ctx context.Context) {
	s := t.stage
	used := map[*member]time.Duration{}
	for _, m := range s.members {
		used[m] = m.process.Load().cpuTime()
	}
	previous := time.Now()
	for sleep(ctx, timelinePeriod) {
		elapsed := time.Since(previous)
		previous = time.Now()
		outside := s.service.outside()
		parts := []string{fmt.Sprint("dials=", s.fleet.dials.Load())}
		for _, m := range s.members {
			place := "in"
			if slices.Contains(outside, m.name) {
				place = "OUT"
			}
			total := m.process.Load().cpuTime()
			millicores := 1000 * max(total-used[m], 0) / elapsed
			used[m] = total
			readers := s.fleet.at[m]
			parts = append(parts, fmt.Sprintf("%s %s open=%d ended=%d stale=%d cpu=%d",
				m.name, place, readers.open.Load(), readers.ended.Load(), s.staleReports(m), int64(millicores)))
		}
		t.printf("%s", strings.Join(parts, " | "))
	}
}

// cpuTime returns the CPU time that the process has used, or 0 if it has exited.
func (p *process) cpuTime() time.Duration {
	// These are the positions of utime and stime after the program's name, and their unit; see proc_pid_stat(5).
	const (
		userField   = 11
		systemField = 12
		tick        = 10 * time.Millisecond
	)
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid))
	_, afterName, _ := strings.Cut(string(stat), ") ")
	fields := strings.Fields(afterName)
	if len(fields) <= systemField {
		return 0
	}
	return time.Duration(parseNumber(fields[userField])+parseNumber(fields[systemField])) * tick
}
