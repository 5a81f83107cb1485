//go:build linux

package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// options holds the command line. parseOptions describes the flags.
type options struct {
	// programs holds the path of each system's server.
	programs map[string]string
	systems  []string
	// arguments holds either faults ("all", FAULT or FAULT:ROLE) or scenes ("scenes" or SCENE).
	arguments  []string
	resultsDir string
	page       string
	duration   time.Duration
	parallel   int
	runs       int
	load       int
	add        bool
	operator   bool
	variant    variant
	timeline   bool
}

func parseOptions() options {
	var o options
	node := flag.String("node", "bin/node", "Conclave's node, with the program conclave in the same directory")
	baseline := flag.String("baseline", "", "another build's node, likewise; in a fault, it runs without the operator")
	etcd := flag.String("etcd", "bin/etcd", "etcd's server")
	consul := flag.String("consul", "consul", "Consul's program")
	systems := flag.String("systems", "conclave,etcd,consul", "what to measure, of "+strings.Join(systemNames, ","))
	flag.StringVar(&o.resultsDir, "results", "bin/gray-results", "directory for each trial's result, logs and metrics")
	flag.StringVar(&o.page, "write", "", "page that gets the summary, once Conclave has a result for every fault or scene")
	flag.DurationVar(&o.duration, "for", time.Minute, "duration of each fault")
	flag.IntVar(&o.parallel, "parallel", 0, "trials that run at once (default 4 faults, or 1 scene)")
	flag.IntVar(&o.runs, "runs", 1, "trials of each fault or scene, for each system")
	flag.IntVar(&o.load, "load", 0, "busy loops that run beside the trials")
	flag.BoolVar(&o.add, "add", false, "add to the earlier results of the same trials, instead of replacing them")
	flag.BoolVar(&o.operator, "operator", true, "take a silent member of Conclave out of the Service")
	flag.BoolVar(&o.variant.LongPolls, "long-polls", false, "scenes: the fleet uses long polls instead of watches")
	flag.IntVar(&o.variant.Members, "members", usualMembers, "scenes: 3 or 5 members")
	flag.BoolVar(&o.variant.PeerTLS, "peer-tls", false, "scenes: TLS between the members")
	flag.StringVar(&o.variant.Mixed, "mixed", "",
		`scenes: one member runs -baseline, either a "healthy" one or the one that is "cut" off`)
	flag.Float64Var(&o.variant.CPUFactor, "cpu", 1, "scenes: factor for all CPU quotas, on top of the machine factor")
	flag.BoolVar(&o.timeline, "v", false, "scenes: print the timeline while they run")
	flag.Usage = usage
	flag.Parse()
	o.programs = map[string]string{conclaveName: *node, baselineName: *baseline, etcdName: *etcd, consulName: *consul}
	o.systems = strings.Split(*systems, ",")
	o.arguments = flag.Args()
	if o.parallel == 0 {
		o.parallel = 4
		if o.namesScenes() {
			o.parallel = 1
		}
	}
	return o
}

func usage() {
	fmt.Fprintln(os.Stderr, "usage: gray [flags] [all | FAULT[:follower|:leader]...]")
	fmt.Fprintln(os.Stderr, "       gray [flags] [scenes | SCENE...]")
	fmt.Fprintln(os.Stderr, "Without a fault or scene, it prints the summary of the earlier results.")
	flag.PrintDefaults()
	fmt.Fprintln(os.Stderr, "faults:")
	for _, f := range faults {
		fmt.Fprintf(os.Stderr, "  %-12s %s\n", f.name, f.description)
	}
	fmt.Fprintln(os.Stderr, "scenes:")
	for _, s := range scenes {
		fmt.Fprintf(os.Stderr, "  %-12s %s\n", s.name, s.description)
	}
}

// selectScenarios returns the scenarios that the arguments name, each once.
func selectScenarios(arguments []string) ([]scenario, error) {
	var selected []scenario
	for _, argument := range arguments {
		found := false
		for _, s := range allScenarios() {
			if argument != "all" && argument != s.Fault && argument != s.label() {
				continue
			}
			found = true
			if !slices.Contains(selected, s) {
				selected = append(selected, s)
			}
		}
		if !found {
			return nil, fmt.Errorf("there is no fault %q; -help lists the faults, and flags go before them", argument)
		}
	}
	return selected, nil
}

// planTrials returns the trials to run, without their directories. A trial is one run of one fault on one
// system. The systems alternate, so that they share the machine's noise.
func planTrials(o options) ([]trial, error) {
	if o.runs < 1 || o.parallel < 1 || o.duration <= 0 {
		return nil, fmt.Errorf("got -runs %d, -parallel %d and -for %v; each must be positive",
			o.runs, o.parallel, o.duration)
	}
	if o.namesScenes() {
		return planScenes(o)
	}
	if o.variant != plainVariant {
		return nil, errors.New("-long-polls, -members, -peer-tls, -mixed and -cpu apply only to scenes; see -help")
	}
	scenarios, err := selectScenarios(o.arguments)
	if err != nil {
		return nil, err
	}
	var trials []trial
	for _, s := range slices.Repeat(scenarios, o.runs) {
		for _, system := range o.systems {
			program, err := o.findProgram(system)
			if err != nil {
				return nil, err
			}
			trials = append(trials, trial{
				scenario: s,
				System:   system,
				Program:  program,
				Duration: o.duration,
				Operator: o.operator && system == conclaveName,
			})
		}
	}
	return trials, nil
}

// findProgram returns the absolute path of a system's server.
func (o options) findProgram(system string) (string, error) {
	if !slices.Contains(systemNames, system) {
		return "", fmt.Errorf("-systems names %q; choose from %s", system, strings.Join(systemNames, ","))
	}
	path, err := exec.LookPath(o.programs[system])
	if err != nil {
		return "", fmt.Errorf("%s: %w; give its path (see -help), or leave it out of -systems", system, err)
	}
	return filepath.Abs(path)
}
