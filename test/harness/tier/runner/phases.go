package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// skipPrefix starts a line that reports a skip.
const skipPrefix = "SKIPPED: "

var errStrict = errors.New("something was skipped, and " + tier.StrictVariable + "=1 allows no skip")

// state is the outcome of a phase.
type state string

const (
	passed       state = "passed"        // Everything ran, and passed.
	passedBefore state = "passed before" // An earlier run passed it on the same source.
	skipped      state = "skipped"       // Nothing failed, but this machine couldn't run all of it.
	failed       state = "FAILED"        // Something failed, or a strict run skipped something.
)

// phase is a make target and its result.
type phase struct {
	target string
	state  state
	took   time.Duration
	tally
}

// runPhases runs the make targets in order, and continues after a failure. It never runs two at once, because
// one would starve the other's test clusters of CPU.
func runPhases(ctx context.Context, args []string, out io.Writer) error {
	flags := flag.NewFlagSet("phases", flag.ContinueOnError)
	doneDir := flags.String("done", "", "note each passed target in this `folder`, and don't run those noted there")
	if err := flags.Parse(args); err != nil {
		return err
	}
	var phases []phase
	for _, target := range flags.Args() {
		p, err := resumePhase(ctx, target, *doneDir, out)
		if err != nil {
			return err
		}
		if ctx.Err() != nil {
			return fmt.Errorf("interrupted in %s", target)
		}
		phases = append(phases, p)
	}
	printSummary(out, phases)
	var failures []string
	for _, p := range phases {
		if p.state == failed {
			failures = append(failures, p.target)
		}
	}
	if len(failures) > 0 {
		return fmt.Errorf("FAILED: %s", strings.Join(failures, ", "))
	}
	return nil
}

// resumePhase runs a target, unless doneDir has a marker file for it. It writes the marker only if the
// phase passed without a skip.
func resumePhase(ctx context.Context, target, doneDir string, out io.Writer) (phase, error) {
	if doneDir == "" {
		return runPhase(ctx, target, out)
	}
	marker := filepath.Join(doneDir, target)
	if _, err := os.Stat(marker); err == nil {
		return phase{target: target, state: passedBefore}, nil
	}
	p, err := runPhase(ctx, target, out)
	if err != nil || p.state != passed {
		return p, err
	}
	if err := os.MkdirAll(doneDir, 0o755); err != nil {
		return p, err
	}
	return p, os.WriteFile(marker, nil, 0o644)
}

// runPhase runs make for a target. A failed target shows in the phase's state. An error means that the runner
// itself failed.
func runPhase(ctx context.Context, target string, out io.Writer) (phase, error) {
	dir, err := os.MkdirTemp("", "conclave-phase-")
	if err != nil {
		return phase{}, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	events := filepath.Join(dir, "events.json")

	p := phase{target: target}
	lines := &lineWriter{each: func(line []byte) {
		if skip, ok := bytes.CutPrefix(bytes.TrimSpace(line), []byte(skipPrefix)); ok {
			p.skips = append(p.skips, string(skip))
		}
	}}
	makeTarget := command(ctx, cmp.Or(os.Getenv("MAKE"), "make"), "--no-print-directory", target)
	makeTarget.Env = append(os.Environ(), eventsVariable+"="+events)
	makeTarget.Stdout = io.MultiWriter(out, lines)
	makeTarget.Stderr = makeTarget.Stdout
	fmt.Fprintf(out, "\n== %s\n", target)
	began := time.Now()
	makeErr := makeTarget.Run()
	p.took = time.Since(began)
	lines.flush()
	if makeTarget.ProcessState == nil {
		return p, fmt.Errorf("start make: %w", makeErr)
	}

	if err := p.readEvents(events); err != nil {
		return p, err
	}
	// A skip may come both as a line and as an event.
	slices.Sort(p.skips)
	p.skips = slices.Compact(p.skips)
	p.state = p.finalState(makeTarget.ProcessState.Success())
	return p, nil
}

// readEvents counts the phase's events. It also forwards them, because this run may be a phase of an outer
// runner.
func (p *phase) readEvents(path string) error {
	file, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil // The phase has no tests, such as a linter.
	}
	if err != nil {
		return err
	}
	defer file.Close()
	outer, err := openEvents()
	if err != nil {
		return err
	}
	defer outer.Close()
	lines := &lineWriter{each: func(line []byte) { p.add(parseEvent(line)) }}
	_, err = io.Copy(io.MultiWriter(outer, lines), file)
	lines.flush()
	return err
}

// finalState returns the outcome of a finished phase.
func (p *phase) finalState(makeSucceeded bool) state {
	switch {
	case !makeSucceeded || len(p.failed) > 0:
		return failed
	case len(p.skips) > 0 && tier.Strict():
		return failed
	case len(p.skips) > 0:
		return skipped
	}
	return passed
}
