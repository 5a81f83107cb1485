package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
)

// comparison is what is asked of the subcommand compare.
type comparison struct {
	dir, cli string
	only     []string
	rounds   int
	seconds  float64
	warm     float64
}

// compareCommand measures builds of the node beside each other, to see what a change
// has brought.
func compareCommand() *cobra.Command {
	var s comparison
	c := &cobra.Command{
		Use: "compare NODE...", Short: "Measure several builds of the node beside each other",
		Args: cobra.MinimumNArgs(2),
		RunE: func(c *cobra.Command, programs []string) error { return s.run(c.Context(), programs) },
	}
	flags := c.Flags()
	flags.StringVar(&s.dir, "dir", "", "directory for all data, on the disk to be measured (required)")
	flags.StringSliceVar(&s.only, "only", nil, "workloads to run, such as R1,W2; the default is all")
	flags.StringVar(&s.cli, "conclave", "bin/conclave", "the conclave program, for B1")
	flags.IntVar(&s.rounds, "rounds", 5, "rounds of each workload")
	flags.Float64Var(&s.seconds, "seconds", 2, "how long each build bears a workload in a round")
	flags.Float64Var(&s.warm, "warm", 0.5, "how many seconds it does before; in two minutes of puts history fills")
	if err := c.MarkFlagRequired("dir"); err != nil {
		panic(err) // the flag is defined above
	}
	return c
}

// run prints a table for each workload.
func (s comparison) run(ctx context.Context, programs []string) error {
	if s.rounds < 1 || s.seconds <= 0 || s.warm < 0 {
		return errors.New("--rounds and --seconds must be above 0, and --warm not below")
	}
	if err := raiseFileLimit(); err != nil {
		return err
	}
	p := plan{rounds: s.rounds, warm: asDuration(s.warm), long: asDuration(s.seconds), under: s.dir, cli: s.cli, log: os.Stderr}
	selected, err := selectTrials(s.only)
	for _, t := range selected {
		var builds []contender
		for _, program := range programs {
			builds = append(builds, contender{conclave{program: program, under: s.dir, label: program, shape: t.shape}, t.ours})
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
