//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"
)

// startInterval spreads the CPU time that starting clusters need.
const startInterval = 2 * time.Second

// run runs the trials that the command line names, and prints the summary of all stored results. A trial applies
// one fault or scene to one new cluster.
func run(ctx context.Context) error {
	// Each trial runs in a child copy of this program, which takes this branch.
	if encoded := os.Getenv(trialVariable); encoded != "" {
		return runInNamespace(ctx, encoded)
	}
	o := parseOptions()
	if len(o.arguments) == 0 {
		return reportStored(o)
	}
	trials, err := planTrials(o)
	if err != nil {
		return err
	}
	if os.Geteuid() != 0 {
		return errors.New("network namespaces, cgroups and loop devices need root; run this with sudo")
	}
	if o.namesScenes() {
		cost, err := measureConnectionCost(ctx)
		if err != nil {
			return err
		}
		if err := fitQuotas(trials, cost); err != nil {
			return err
		}
	}
	if err := makeTrialDirs(o.resultsDir, trials, o.add); err != nil {
		return err
	}
	trialsErr := runTrials(ctx, o, trials)
	if !o.namesScenes() {
		return errors.Join(trialsErr, reportFaults(o))
	}
	// Each scene has printed its verdict, so the summary is needed only for the page.
	if o.page == "" {
		return trialsErr
	}
	return errors.Join(trialsErr, reportScenes(o))
}

// runTrials runs the trials, and prints each one's details to standard error as it ends. It fails if a
// trial has no result, or if Conclave doesn't pass a scene.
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
			if t.Scene != nil {
				failures[i] = r.check()
			}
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

// reportStored prints the summaries of all stored results, and writes them into the page.
func reportStored(o options) error {
	faultResults, faultsErr := loadResults(o.resultsDir)
	sceneResults, scenesErr := loadResults(filepath.Join(o.resultsDir, scenesDir))
	if err := errors.Join(faultsErr, scenesErr); err != nil {
		return err
	}
	if len(faultResults) == 0 && len(sceneResults) == 0 {
		return fmt.Errorf("%s has no results; name a fault or a scene to measure (see -help)", o.resultsDir)
	}
	return errors.Join(reportFaults(o), reportScenes(o), sceneResults.check())
}

// reportFaults prints the summary of the faults, and writes it into the page. It fails if any stored result shows
// a violation.
func reportFaults(o options) error {
	results, err := loadResults(o.resultsDir)
	if err != nil || len(results) == 0 {
		return err
	}
	fmt.Fprint(os.Stdout, faultSummary{resultSet: results}.markdown())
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
	_, earlier, _, err := faultsSection.read(o.page)
	if err != nil {
		return err
	}
	return faultsSection.write(o.page, faultSummary{results, parseEarlierSummary(earlier)}.markdown())
}

// reportScenes prints the summary of the scenes, and writes it into the page. The page shows failed scenes too.
func reportScenes(o options) error {
	results, err := loadResults(filepath.Join(o.resultsDir, scenesDir))
	if err != nil || len(results) == 0 {
		return err
	}
	summary := results.sceneSummary()
	fmt.Fprint(os.Stdout, summary)
	if o.page == "" {
		return nil
	}
	for _, s := range scenes {
		if len(results.ofSystem(conclaveName).ofScene(s.name)) == 0 {
			fmt.Fprintf(os.Stderr, "%s is unchanged, because Conclave has no result for %s.\n", o.page, s.name)
			return nil
		}
	}
	return scenesSection.write(o.page, summary)
}
