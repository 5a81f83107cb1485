//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"
)

// startInterval spreads the CPU time that starting clusters need.
const startInterval = 2 * time.Second

// run runs the trials that the command line names, and prints the summary of all stored results. A trial applies
// one fault to one new cluster.
func run(ctx context.Context) error {
	// Each trial runs in a child copy of this program, which takes this branch.
	if encoded := os.Getenv(trialVariable); encoded != "" {
		return runInNamespace(ctx, encoded)
	}
	o := parseOptions()
	trials, err := planTrials(o)
	if err != nil {
		return err
	}
	if len(trials) > 0 && os.Geteuid() != 0 {
		return errors.New("network namespaces and loop devices need root; run this with sudo")
	}
	if err := makeTrialDirs(o.resultsDir, trials, o.add); err != nil {
		return err
	}
	trialsErr := runTrials(ctx, o, trials)
	return errors.Join(trialsErr, report(o))
}

// runTrials runs the trials, and prints each one's details to standard error as it ends.
func runTrials(ctx context.Context, o options, trials []trial) error {
	ctx, stopLoad := context.WithCancel(ctx)
	defer stopLoad()
	if err := startLoad(ctx, o.load); err != nil {
		return err
	}
	failures := make([]error, len(trials))
	semaphore := make(chan struct{}, o.parallel)
	var running sync.WaitGroup
	for i, t := range trials {
		semaphore <- struct{}{}
		running.Go(func() {
			defer func() { <-semaphore }()
			r, err := runTrial(ctx, t)
			if err != nil {
				failures[i] = fmt.Errorf("%s: %w; the logs are in %s", t.title(), err, t.Dir)
				fmt.Fprintln(os.Stderr, failures[i])
				return
			}
			fmt.Fprintf(os.Stderr, "[%d/%d] %s\n", i+1, len(trials), r.details())
		})
		if !sleep(ctx, startInterval) {
			break
		}
	}
	running.Wait()
	return errors.Join(append(failures, ctx.Err())...)
}

// startLoad starts busy loops, which end with ctx or with this process.
func startLoad(ctx context.Context, count int) error {
	for range count {
		loop := exec.CommandContext(ctx, "sh", "-c", "while :; do :; done")
		loop.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		if err := loop.Start(); err != nil {
			return fmt.Errorf("start a busy loop: %w", err)
		}
		go func() { _ = loop.Wait() }() // It always ends by a signal.
	}
	return nil
}

// report prints the summary, and writes it into the page. It fails if any stored result shows a violation.
func report(o options) error {
	results, err := loadResults(o.resultsDir)
	if err != nil {
		return err
	}
	summary := results.summary()
	fmt.Fprint(os.Stdout, summary)
	if err := results.check(); err != nil {
		return err
	}
	if o.page == "" {
		return nil
	}
	for _, s := range allScenarios() {
		if len(results.of(conclaveName, s)) == 0 {
			fmt.Fprintf(os.Stderr, "%s is unchanged, because Conclave has no result for %s.\n", o.page, s.label())
			return nil
		}
	}
	return writePage(o.page, summary)
}
