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
	var s compareOptions
	c := &cobra.Command{
		Use: "compare NODE...", Short: "Compare several builds of the node",
		Args: cobra.MinimumNArgs(2),
		RunE: func(c *cobra.Command, programs []string) error { return s.run(c.Context(), programs) },
	}
	flags := c.Flags()
	flags.StringVar(&s.dir, "dir", "", "directory for all data, on the disk to be measured (required)")
	flags.StringSliceVar(&s.only, "only", nil, "workloads to run, such as R1,W2; the default is all")
	flags.StringVar(&s.cli, "conclave", "bin/conclave", "the conclave program, for B1")
	flags.IntVar(&s.rounds, "rounds", 5, "rounds of each workload")
	flags.Float64Var(&s.seconds, "seconds", 2, "how long each build runs a workload in a round")
	flags.Float64Var(&s.warmUp, "warm", 0.5, "seconds of warm-up; two minutes of puts fill the history")
	if err := c.MarkFlagRequired("dir"); err != nil {
		panic(err) // the flag is defined above
	}
	return c
}

// run prints a table for each workload.
func (s compareOptions) run(ctx context.Context, programs []string) error {
	if s.rounds < 1 || s.seconds <= 0 || s.warmUp < 0 {
		return errors.New("--rounds and --seconds must be above 0, and --warm not below")
	}
	if err := raiseFileLimit(); err != nil {
		return err
	}
	p := plan{
		rounds:   s.rounds,
		warmUp:   asDuration(s.warmUp),
		duration: asDuration(s.seconds),
		dataDir:  s.dir,
		cli:      s.cli,
		log:      os.Stderr,
	}
	selected, err := selectBenchmarks(s.only)
	for _, t := range selected {
		var builds []contender
		for _, program := range programs {
			builds = append(builds, contender{
				conclave{program: program, dataDir: s.dir, label: program, clusterConfig: t.cluster},
				t.ours,
			})
		}
		r, failure := p.measure(ctx, t, builds)
		if err = errors.Join(err, failure); ctx.Err() != nil {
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
