package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	goclient "github.com/conclave-dev/conclave/pkg/client"
)

// This file measures each row of features_rows.go with a small and a ten times larger input. It measures CPU time and
// peak memory, which other work on the machine changes little.

const (
	inputFactor = 10
	// A row grows faster than its input if its CPU time grows by more than growthMax, and ends above noiseCPU.
	growthMax = 2 * inputFactor
	noiseCPU  = 200 * time.Millisecond
)

// featuresOptions holds the flags of the features subcommand.
type featuresOptions struct {
	node, cli, dir string
	services       int
	seed           uint64
}

func featuresCommand() *cobra.Command {
	var o featuresOptions
	c := &cobra.Command{
		Use: "features", Short: "Measure each feature with a small and a ten times larger input", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return o.run(c.Context(), c.OutOrStdout()) },
	}
	flags := c.Flags()
	flags.StringVar(&o.node, "node", "bin/node", "the node program")
	flags.StringVar(&o.cli, "conclave", "bin/conclave", "the conclave program")
	flags.StringVar(&o.dir, "dir", "bin/bench-data", "directory for all data")
	flags.IntVar(&o.services, "services", 200, "services in the small input")
	flags.Uint64Var(&o.seed, "seed", 1, "seed of the input")
	return c
}

func (o featuresOptions) run(ctx context.Context, out io.Writer) (err error) {
	if servicesMax := goclient.TreeFilesMax / inputFactor; o.services < 1 || o.services > servicesMax {
		return fmt.Errorf("--services must be from 1 to %d, because the large input must fit an agent's tree", servicesMax)
	}
	if o.cli, err = exec.LookPath(o.cli); err != nil {
		return err
	}
	if o.cli, err = filepath.Abs(o.cli); err != nil {
		return err
	}
	rows := slices.Clone(features)
	var operatorRows []operatorFeature
	if os.Getenv(assetsVariable) == "" {
		fmt.Fprintf(out, "The operator's rows are skipped, because they need an API server. Set %s.\n", assetsVariable)
	} else {
		operatorRows = operatorFeatures
	}
	for _, f := range operatorRows {
		rows = append(rows, feature{via: "operator", title: f.title})
	}
	var costs [2][]featureCost
	for i, services := range []int{o.services, inputFactor * o.services} {
		member := conclave{program: o.node, dataDir: o.dir, clusterConfig: clusterConfig{members: 1}}
		costs[i], err = onCluster(ctx, member, func(ctx context.Context, d deployment) ([]featureCost, error) {
			return o.measure(ctx, d.(*conclaveCluster), services)
		})
		if err != nil {
			return fmt.Errorf("%d services: %w", services, err)
		}
		for _, f := range operatorRows {
			cost, err := f.measure(ctx, services)
			if err != nil {
				return fmt.Errorf("%d services: operator, %s: %w", services, f.title, err)
			}
			costs[i] = append(costs[i], cost)
		}
	}
	fmt.Fprintf(out, "Each cell has the figures for %d and %d services. The last two columns have their growth.\n\n",
		o.services, inputFactor*o.services)
	return writeFeatureCosts(out, rows, costs[0], costs[1])
}

// measure runs all features in order against one member.
func (o featuresOptions) measure(
	ctx context.Context, d *conclaveCluster, services int,
) (all []featureCost, err error) {
	r := &featureRun{cli: o.cli, http: d.admin(0), agents: map[string]*server{}}
	defer r.close()
	if r.dir, err = filepath.Abs(filepath.Join(d.dir, "input")); err != nil {
		return nil, err
	}
	if r.store, err = goclient.New(goclient.Options{Endpoints: []string{r.http.base}}); err != nil {
		return nil, err
	}
	if err := writeFeatureInput(r.dir, services, o.seed); err != nil {
		return nil, err
	}
	for _, f := range features {
		var cost featureCost
		cost.member, err = usageOf(d.servers[0], func() (err error) {
			cost.client, err = f.run(ctx, r)
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("%s, %s: %w", f.via, f.title, err)
		}
		all = append(all, cost)
	}
	return all, nil
}

// usage is the CPU time and the peak resident bytes of a process during some work.
type usage struct {
	cpu  time.Duration
	peak int64
}

type featureCost struct{ client, member usage }

func (c featureCost) cpu() time.Duration { return c.client.cpu + c.member.cpu }

// usageOf returns the resources that a running process uses during some work.
func usageOf(s *server, work func() error) (u usage, err error) {
	if err := s.resetPeak(); err != nil {
		return u, err
	}
	before, beforeErr := s.exactCPU()
	if err := work(); err != nil {
		return u, err
	}
	after, afterErr := s.exactCPU()
	u.cpu = after - before
	u.peak, err = s.peak()
	return u, errors.Join(beforeErr, afterErr, err)
}

// thisProcess returns the benchmark's own process, to be measured.
func thisProcess() *server {
	return &server{name: "bench", cmd: &exec.Cmd{Process: &os.Process{Pid: os.Getpid()}}}
}

// resetPeak lowers the result of peak to the current resident size; see proc_pid_clear_refs(5).
func (s *server) resetPeak() error {
	return os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", s.cmd.Process.Pid), []byte("5"), 0)
}

// exactCPU is like cpu for the current process, but isn't rounded to clockTick. It reads the clock that
// clock_getcpuclockid(3) returns.
func (s *server) exactCPU() (time.Duration, error) {
	var now unix.Timespec
	err := unix.ClockGettime(int32(^s.cmd.Process.Pid<<3|2), &now)
	return time.Duration(now.Nano()), err
}

// writeFeatureCosts prints a table. Its error names each feature that grows faster than its input.
func writeFeatureCosts(out io.Writer, all []feature, small, large []featureCost) (err error) {
	cells := func(a, b usage) string {
		return fmt.Sprintf("%d, %d | %d, %d", a.cpu.Milliseconds(), b.cpu.Milliseconds(), a.peak>>20, b.peak>>20)
	}
	fmt.Fprintln(out, "| Interface | Feature | Client, ms | Client, MiB | Member, ms | Member, MiB | CPU | Memory |")
	fmt.Fprintln(out, "|---|---|---:|---:|---:|---:|---:|---:|")
	for i, f := range all {
		a, b := small[i], large[i]
		growth := float64(b.cpu()) / float64(a.cpu())
		fmt.Fprintf(out, "| %s | %s | %s | %s | %.1f× | %.1f× |\n", f.via, f.title, cells(a.client, b.client),
			cells(a.member, b.member), growth, float64(b.client.peak+b.member.peak)/float64(a.client.peak+a.member.peak))
		if growth > growthMax && b.cpu() > noiseCPU {
			err = errors.Join(err, fmt.Errorf("%s, %s: %d times the input takes %.0f times the CPU",
				f.via, f.title, inputFactor, growth))
		}
	}
	return err
}
