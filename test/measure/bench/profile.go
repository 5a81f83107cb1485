package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
)

// profileOptions holds the flags of the profile subcommand.
type profileOptions struct {
	node, dir, into string
	seconds, warmUp int
}

// traceSeconds is the length of the execution trace. It is short, because traces are large.
const traceSeconds = 1

// File name suffixes of the allocation and blocking profiles.
const (
	allocations = "allocations.pb.gz"
	blocking    = "blocking.pb.gz"
)

// profileCommand returns the subcommand that profiles a node under load.
func profileCommand() *cobra.Command {
	var o profileOptions
	c := &cobra.Command{
		Use: "profile WORKLOAD...", Short: "Take profiles of a node under load: CPU, allocations and blocking",
		Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error { return o.run(c.Context(), args) },
	}
	flags := c.Flags()
	flags.StringVar(&o.node, "node", "", "the node program (required)")
	flags.StringVar(&o.dir, "dir", "", "directory for all data, on the disk to be measured (required)")
	flags.StringVar(&o.into, "into", "", "directory for the profiles (required)")
	flags.IntVar(&o.seconds, "seconds", 10, "length of the CPU and allocation profiles")
	flags.IntVar(&o.warmUp, "warm", 1, "seconds of warm-up; two minutes fill the history")
	for _, name := range []string{"node", "dir", "into"} {
		if err := c.MarkFlagRequired(name); err != nil {
			panic(err) // the flag is defined above
		}
	}
	return c
}

// run takes the profiles of each workload on a cluster of its own.
func (o profileOptions) run(ctx context.Context, names []string) error {
	if o.seconds < 1 || o.warmUp < 1 {
		return errors.New("--seconds and --warm must be above 0")
	}
	if err := os.MkdirAll(o.into, 0o755); err != nil {
		return err
	}
	if err := raiseFileLimit(); err != nil {
		return err
	}
	selected, err := selectBenchmarks(names)
	if err != nil {
		return err
	}
	for _, bench := range selected {
		if bench.prepare == nil {
			return fmt.Errorf("%s has no steady load to profile; use a workload such as R1 or W2", bench.id)
		}
		take := func(ctx context.Context, d deployment) ([]string, error) {
			return o.take(ctx, d.(*conclaveCluster), bench)
		}
		ours := conclave{program: o.node, dataDir: o.dir, delay: defaultDelay, clusterConfig: bench.cluster}
		taken, err := onCluster(ctx, ours, take)
		if err != nil {
			return fmt.Errorf("%s: %w", bench.id, err)
		}
		for _, path := range taken {
			if err := printTop(ctx, path); err != nil {
				return err
			}
		}
	}
	return nil
}

// take puts the load on the cluster, and takes the profiles of the busiest member. It returns their paths.
func (o profileOptions) take(ctx context.Context, d *conclaveCluster, bench benchmark) ([]string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	turn, err := bench.prepare(ctx, d)
	if err != nil {
		return nil, err
	}
	var isDone atomic.Bool
	ended := make(chan error, 1)
	go func() {
		var err error
		for err == nil && !isDone.Load() {
			_, err = turn(ctx, bench.operations)
		}
		ended <- err
	}()
	member, err := d.busiest(time.Duration(o.warmUp) * time.Second)
	if err != nil {
		return nil, err
	}
	// The profiles are taken one at a time, so that none includes another's overhead.
	pathOf := func(suffix string) string { return filepath.Join(o.into, bench.id+"-"+suffix) }
	fetch := func(endpoint string, seconds int, path string) error {
		url := fmt.Sprintf("http://%s/debug/pprof/%s?seconds=%d", d.ops[member], endpoint, seconds)
		return download(ctx, url, path)
	}
	cpuPath := pathOf("cpu.pb.gz")
	allocationsPath := pathOf(allocations)
	tracePath := pathOf("trace")
	blockingPath := pathOf(blocking)

	cpuErr := fetch("profile", o.seconds, cpuPath)
	allocationsErr := fetch("allocs", o.seconds, allocationsPath)
	traceErr := fetch("trace", traceSeconds, tracePath)
	isDone.Store(true)
	loadErr := <-ended
	if err := errors.Join(cpuErr, allocationsErr, traceErr, loadErr); err != nil {
		return nil, err
	}
	return []string{cpuPath, allocationsPath, blockingPath}, writeBlockingProfile(ctx, tracePath, blockingPath)
}

// busiest waits for a while, and returns the member that has used the most CPU time meanwhile.
func (c *cluster) busiest(wait time.Duration) (int, error) {
	before := make([]time.Duration, len(c.servers))
	for i, s := range c.servers {
		var err error
		if before[i], err = s.cpu(); err != nil {
			return 0, err
		}
	}
	time.Sleep(wait)
	var used []time.Duration
	for i, s := range c.servers {
		after, err := s.cpu()
		if err != nil {
			return 0, err
		}
		used = append(used, after-before[i])
	}
	return slices.Index(used, slices.Max(used)), nil
}

// download saves the response body of a URL to a file.
func download(ctx context.Context, url, path string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", url, response.Status)
	}
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, response.Body)
	return errors.Join(err, file.Close())
}

// writeBlockingProfile derives a blocking profile from an execution trace. The node doesn't record one itself,
// because that would cost time whenever a goroutine blocks.
func writeBlockingProfile(ctx context.Context, trace, path string) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	c := exec.CommandContext(ctx, "go", "tool", "trace", "-pprof=sync", trace)
	c.Stdout = file
	c.Stderr = os.Stderr
	if err := errors.Join(c.Run(), file.Close()); err != nil {
		return fmt.Errorf("blocking profile of %s: %w", trace, err)
	}
	return nil
}

// printTop prints the top 30 entries of a profile.
func printTop(ctx context.Context, path string) error {
	fmt.Printf("\n== %s\n", path)
	args := []string{"tool", "pprof", "-top", "-nodecount=30"}
	switch {
	case strings.HasSuffix(path, allocations):
		args = append(args, "-sample_index=alloc_space")
	case strings.HasSuffix(path, blocking):
		// All goroutines block inside the runtime, so only the callers are informative.
		args = append(args, "-cum")
	}
	c := exec.CommandContext(ctx, "go", append(args, path)...)
	c.Stdout = os.Stdout
	c.Stderr = os.Stderr
	return c.Run()
}
