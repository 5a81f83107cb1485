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
	"strings"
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
	if o.seconds < 1 || o.warmUp < 0 {
		return errors.New("--seconds must be above 0, and --warm not below")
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
		if bench.fixedWork {
			return fmt.Errorf("%s is too short to profile; use a steady workload such as R1 or W2", bench.id)
		}
		take := func(ctx context.Context, d deployment) ([]string, error) {
			return o.take(ctx, d.(*conclaveCluster), bench.id, bench.run)
		}
		taken, err := onCluster(ctx,
			conclave{program: o.node, dataDir: o.dir, label: "Conclave", clusterConfig: bench.cluster}, take)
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

// take puts the load on the cluster and takes the profiles of the leader. It
// returns their paths.
func (o profileOptions) take(ctx context.Context, d *conclaveCluster, name string, run workloadFunc) ([]string, error) {
	member, err := d.leader(ctx)
	if err != nil {
		return nil, err
	}
	begun := make(chan struct{})
	ended := make(chan error, 1)
	// The load must outlast the CPU profile, the allocation profile and the trace. They are taken one at a time,
	// so that none includes another's overhead. Two extra seconds let the last download finish.
	duration := time.Duration(2*o.seconds+traceSeconds+2) * time.Second
	p := plan{warmUp: time.Duration(o.warmUp) * time.Second, duration: duration, onWarm: func() { close(begun) }}
	go func() {
		_, err := run(ctx, d, p)
		ended <- err
	}()
	select {
	case <-begun:
	case err := <-ended:
		return nil, err
	}

	pathOf := func(suffix string) string { return filepath.Join(o.into, name+"-"+suffix) }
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
	loadErr := <-ended
	if err := errors.Join(cpuErr, allocationsErr, traceErr, loadErr); err != nil {
		return nil, err
	}
	return []string{cpuPath, allocationsPath, blockingPath}, writeBlockingProfile(ctx, tracePath, blockingPath)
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
