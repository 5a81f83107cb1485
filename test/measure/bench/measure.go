package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// These workloads have no target, and run only if --only names them.
const (
	failoverName = "failover"
	largeName    = "large"
)

// measure runs the selected workloads. It continues after one fails, and returns all errors.
func (s settings) measure(ctx context.Context) (report, error) {
	selected, err := selectBenchmarks(s.only, failoverName, largeName)
	if err != nil {
		return report{}, err
	}
	duration := asDuration(s.seconds)
	p := plan{
		rounds:    s.rounds,
		maxRounds: s.maxRounds,
		turns:     s.turns,
		warmUp:    duration / 4,
		duration:  duration,
		readers:   s.readers,
		dataDir:   s.dir,
		cli:       s.cli,
		log:       os.Stderr,
	}
	ours := conclave{program: s.node, dataDir: s.dir, label: "Conclave", delay: s.delay}
	builds := []conclave{ours}
	for _, name := range slices.Sorted(maps.Keys(s.builds)) {
		builds = append(builds, conclave{program: s.builds[name], dataDir: s.dir, label: name, delay: s.delay})
	}
	etcdSystem := etcd{program: s.etcd, dataDir: s.dir, label: "etcd", workersPerConn: 1}
	rep := report{machine: describeMachine(s.dir), plan: p, delay: s.delay}
	rep.versions = []string{"Conclave " + ours.version()}
	if s.etcd != "" {
		rep.versions = append(rep.versions, "etcd "+etcdSystem.version())
	}
	paths := map[optionalProgram]string{consulProgram: s.consul, nginxProgram: findNginx(s.nginx)}
	for _, bench := range selected {
		path := paths[bench.against]
		if bench.against != "" && !isInstalled(path) {
			fmt.Fprintf(p.log, "%s is skipped, because %q wasn't found; install %s, or give its path with --%s\n",
				bench.id, path, bench.against, strings.ToLower(string(bench.against)))
			skipped := bench.rows(result{})[0]
			skipped.skipped = true
			skipped.theirs = string(bench.against) + " is not installed"
			rep.rows = append(rep.rows, skipped)
			continue
		}
		contenders := bench.contenders(builds, etcdSystem, path)
		r, failure := bench.scaleDurations(p).measure(ctx, bench, contenders)
		if ctx.Err() != nil {
			return rep, errors.Join(err, ctx.Err())
		}
		if failure != nil {
			fmt.Fprintln(p.log, failure)
		}
		rep.rows = append(rep.rows, bench.rows(r)...)
		err = errors.Join(err, failure)
	}
	failoverErr := s.measureFailovers(ctx, p, ours, etcdSystem, &rep)
	largeErr := s.measureLarge(ctx, p, ours, etcdSystem, &rep)
	return rep, errors.Join(err, failoverErr, largeErr)
}

func isInstalled(program string) bool {
	_, err := exec.LookPath(program)
	return err == nil
}

// killsPerRound is how many leaders are killed in a round.
const killsPerRound = 4

// measureFailovers measures for how long a killed leader stops writes. It compares Conclave with its default
// election timeouts, Conclave with the longer ones that the operator sets, and etcd.
func (s settings) measureFailovers(ctx context.Context, p plan, ours conclave, etcdSystem etcd, rep *report) error {
	if !slices.Contains(s.only, failoverName) {
		return nil
	}
	shortTimeouts := ours
	longTimeouts := ours
	shortTimeouts.label = "Conclave, 150-300 ms"
	longTimeouts.label = "Conclave, 500-1000 ms"
	longTimeouts.podTiming = true
	etcdSystem.label = "etcd, 1000 ms"
	systems := []system{shortTimeouts, longTimeouts, etcdSystem}
	all := make([]failoverResult, len(systems))
	for round := range p.rounds {
		for turn := range systems {
			// Rotate the order, so that no system always runs first.
			at := (round + turn) % len(systems)
			g, err := onCluster(ctx, systems[at], failover{kills: killsPerRound, clients: 64, rate: 1000}.measure)
			if err != nil {
				return fmt.Errorf("failover, %s: %w", systems[at].name(), err)
			}
			all[at].System = systems[at].name()
			all[at].Longest = append(all[at].Longest, g.Longest...)
			all[at].Acknowledged += g.Acknowledged
			all[at].Lost += g.Lost
			fmt.Fprintf(p.log, "%-12s %-22s round %d: gaps %v, %d acknowledged, %d lost\n",
				failoverName, systems[at].name(), round+1, g.Longest, g.Acknowledged, g.Lost)
		}
	}
	rep.kills = all
	return nil
}

// measureLarge measures stores of many keys. The systems run one by one, each on a
// cluster that is filled for that round.
func (s settings) measureLarge(ctx context.Context, p plan, ours conclave, etcdSystem etcd, rep *report) error {
	if !slices.Contains(s.only, largeName) {
		return nil
	}
	ours.quota = largeQuota
	systems := []system{ours, etcdSystem}
	all := make([]largeResult, len(systems))
	for round := range p.rounds {
		for turn := range systems {
			at := (round + turn) % len(systems)
			name := systems[at].name()
			r, err := onCluster(ctx, systems[at], large{keys: s.keys, warmUp: p.warmUp, duration: p.duration}.measure)
			if err != nil {
				return fmt.Errorf("large, %s: %w", name, err)
			}
			all[at].System = name
			all[at].Keys = s.keys
			all[at].Rounds = append(all[at].Rounds, r)
			fmt.Fprintf(p.log, "%-12s %-20s round %d: filled in %v, %d and %d MiB, start %v\n",
				largeName, name, round+1, r.Filling, r.Filled>>20, r.Used>>20, r.First)
		}
	}
	rep.large = all
	return nil
}

// selectBenchmarks returns the benchmarks named in only, or all if only is empty. A name includes its variants:
// R1 selects R1-busy too. A target's own ID selects its benchmark: M1 selects W2. Any other name is an error,
// unless it is in extraNames.
func selectBenchmarks(only []string, extraNames ...string) (selected []benchmark, err error) {
	known := slices.Clone(extraNames)
	for _, bench := range benchmarks {
		family, _, _ := strings.Cut(bench.id, "-")
		names := []string{family}
		// An empty result gives one unmeasured row for each target.
		for _, r := range bench.rows(result{}) {
			names = append(names, r.id)
		}
		requested := slices.ContainsFunc(names, func(name string) bool { return slices.Contains(only, name) })
		if len(only) == 0 || requested {
			selected = append(selected, bench)
		}
		known = append(known, names...)
	}
	slices.Sort(known)
	for _, name := range only {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("no workload is called %q; use one of %s", name, strings.Join(slices.Compact(known), ", "))
		}
	}
	return selected, nil
}
