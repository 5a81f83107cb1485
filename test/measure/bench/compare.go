package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
)

// compareOptions holds the flags of the compare subcommand.
type compareOptions struct {
	dir, cli string
	only     []string
	rounds   int
	seconds  float64
	warmUp   float64
}

// compareCommand returns the subcommand that benchmarks several builds of the node in one run, to show the
// effect of a change.
func compareCommand() *cobra.Command {
	var o compareOptions
	c := &cobra.Command{
		Use: "compare NODE...", Short: "Compare several builds of the node",
		Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, programs []string) error { return o.run(c.Context(), programs) },
	}
	flags := c.Flags()
	flags.StringVar(&o.dir, "dir", "", "directory for all data, on the disk to be measured (required)")
	flags.StringSliceVar(&o.only, "only", nil, "workloads to run, such as R1,W2; the default is all")
	flags.StringVar(&o.cli, "conclave", "bin/conclave", "the conclave program, for B1")
	flags.IntVar(&o.rounds, "rounds", 5, "rounds of each workload")
	flags.Float64Var(&o.seconds, "seconds", 2, "how long each build runs a workload in a round")
	flags.Float64Var(&o.warmUp, "warm", 0.5, "seconds of warm-up; two minutes of puts fill the history")
	if err := c.MarkFlagRequired("dir"); err != nil {
		panic(err) // the flag is defined above
	}
	return c
}

// run prints a table for each workload.
func (o compareOptions) run(ctx context.Context, programs []string) error {
	if o.rounds < 1 || o.seconds <= 0 || o.warmUp < 0 {
		return errors.New("--rounds and --seconds must be above 0, and --warm not below")
	}
	if err := raiseFileLimit(); err != nil {
		return err
	}
	p := plan{
		rounds:   o.rounds,
		warmUp:   asDuration(o.warmUp),
		duration: asDuration(o.seconds),
		dataDir:  o.dir,
		cli:      o.cli,
		log:      os.Stderr,
	}
	selected, err := selectBenchmarks(o.only)
	if err != nil {
		return err
	}
	for _, bench := range selected {
		var builds []contender
		for _, program := range programs {
			build := conclave{program: program, dataDir: o.dir, label: program, clusterConfig: bench.cluster}
			builds = append(builds, contender{system: build, work: bench.run})
		}
		r, failure := p.measure(ctx, bench, builds)
		err = errors.Join(err, failure)
		if ctx.Err() != nil {
			break
		}
		if failure == nil {
			var table strings.Builder
			r.writeSeries(&table)
			fmt.Print(table.String())
		}
	}
	return err
}
