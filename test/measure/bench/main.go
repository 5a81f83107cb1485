package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"
)

// Only a run with at least this many rounds and seconds updates the results in the manual.
const fullRounds, fullSeconds = 3, 5

// settings are the flags.
type settings struct {
	rounds        int
	maxRounds     int
	turns         int
	seconds       float64
	delay         time.Duration
	quick         bool
	only          []string
	keys, readers int
	cli           string
	consul, nginx string
	node, etcd    string
	builds        map[string]string
	dir, pagePath string
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := command().ExecuteContext(ctx); err != nil {
		os.Exit(1)
	}
}

func command() *cobra.Command {
	var s settings
	c := &cobra.Command{
		Use:          "bench",
		Short:        "Measure Conclave and etcd, in one run on one machine",
		Args:         cobra.NoArgs,
		SilenceUsage: true,
		RunE:         func(c *cobra.Command, _ []string) error { return s.run(c.Context()) },
	}
	flags := c.Flags()
	flags.IntVar(&s.rounds, "rounds", fullRounds, "rounds of each workload")
	flags.IntVar(&s.maxRounds, "max-rounds", 3*fullRounds, "the most rounds of a workload without turns whose rounds disagree")
	flags.IntVar(&s.turns, "turns", 0, "turns of each system in a round (default: 8 for most workloads)")
	flags.Float64Var(&s.seconds, "seconds", fullSeconds, "length of a round of M2; others without turns take three fifths")
	flags.DurationVar(&s.delay, "delay", defaultDelay, "time between the members in D1, D16 and D256, in each direction")
	flags.BoolVar(&s.quick, "quick", false, "run one round of two turns or one second")
	flags.StringSliceVar(&s.only, "only", nil, "workloads to run, such as R1,W2; failover and large run only if named")
	flags.IntVar(&s.keys, "keys", 1_000_000, "keys of the workload large")
	flags.IntVar(&s.readers, "readers", 0, "at most this many readers in R4, I2 and F1 to F4, to try them out")
	flags.StringVar(&s.consul, "consul", "consul", "the consul program; F3-consul is skipped without it")
	flags.StringVar(&s.nginx, "nginx", "nginx", "the nginx program; H1-nginx is skipped without it")
	flags.StringVar(&s.cli, "conclave", "bin/conclave", "the conclave program, for B1")
	flags.StringVar(&s.node, "node", "", "the node program (required)")
	flags.StringVar(&s.etcd, "etcd", "", "the etcd program; without it, nothing is compared with etcd")
	flags.StringToStringVar(&s.builds, "build", nil, "NAME=PROGRAM: another build of the node to compare with; repeatable")
	flags.StringVar(&s.dir, "dir", "", "directory for all data, on the disk to be measured (required)")
	flags.StringVar(&s.pagePath, "write", "", "page that a full run updates")
	for _, name := range []string{"node", "dir"} {
		if err := c.MarkFlagRequired(name); err != nil {
			panic(err) // the flag is defined above
		}
	}
	c.AddCommand(featuresCommand(), profileCommand(), soakCommand(), bareCommand(), barePollsCommand())
	return c
}

// run measures what the flags ask for.
func (s settings) run(ctx context.Context) error {
	if s.quick {
		s.rounds = 1
		s.maxRounds = 1
		s.turns = 2
		s.seconds = 1
	}
	if s.rounds < 1 || s.seconds <= 0 || s.keys < 1 || s.delay <= 0 {
		return errors.New("--rounds, --seconds, --delay and --keys must be above 0")
	}
	if s.turns < 0 || s.turns == 1 {
		return errors.New("--turns must be at least 2, because one turn gives no margin of error")
	}
	if s.etcd == "" && (slices.Contains(s.only, failoverName) || slices.Contains(s.only, largeName)) {
		return errors.New("failover and large compare with etcd; give its path with --etcd")
	}
	// A partial, shortened or varied run must not update the manual.
	partial := len(s.only) > 0 || s.readers > 0 || s.etcd == ""
	shortened := s.rounds < fullRounds || s.seconds < fullSeconds
	varied := s.turns > 0 || s.delay != defaultDelay || len(s.builds) > 0
	if partial || shortened || varied {
		s.pagePath = ""
	}
	if s.pagePath != "" {
		// Check the page's markers now, not after the long run.
		if _, _, err := readPage(s.pagePath); err != nil {
			return err
		}
	}
	for _, program := range append(slices.Collect(maps.Values(s.builds)), s.node, cmp.Or(s.etcd, s.node)) {
		if _, err := exec.LookPath(program); err != nil {
			return err
		}
	}
	var err error
	if s.dir, err = makeRunDir(s.dir); err != nil {
		return err
	}
	defer os.RemoveAll(s.dir)
	if err := raiseFileLimit(); err != nil {
		return err
	}
	report, err := s.measure(ctx)
	if !report.empty() {
		fmt.Print(report.String())
	}
	if s.pagePath == "" || ctx.Err() != nil {
		return err
	}
	return errors.Join(err, report.save(s.pagePath))
}

// makeRunDir creates a new directory below parent. It returns an absolute path, which fileSystem needs.
func makeRunDir(parent string) (string, error) {
	parent, err := filepath.Abs(parent)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return "", err
	}
	return os.MkdirTemp(parent, "bench-")
}

// raiseFileLimit raises the limit of open files to the hard limit, for this process and its children.
func raiseFileLimit() error {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return err
	}
	limit.Cur = limit.Max
	return unix.Setrlimit(unix.RLIMIT_NOFILE, &limit)
}
