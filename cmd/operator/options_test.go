package main

import (
	"io"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestOptionsComeFromFlagsAndEnvironment(t *testing.T) {
	getenv := func(name string) string {
		if name == envFinalizerRole {
			return "from-environment"
		}
		if name != envNodeImage {
			t.Errorf("reads the environment variable %s", name)
		}
		return "example.test/conclave:1"
	}
	o, err := parseOptions([]string{"--watch-namespaces", " a, b,,a", "--log-level=debug"}, getenv, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	if o.nodeImage != "example.test/conclave:1" || !slices.Equal(o.namespaces, []string{"a", "b"}) ||
		o.logLevel != slog.LevelDebug || !o.leaderElection {
		t.Errorf("got %+v", o)
	}
	o, err = parseOptions([]string{"--node-image=other:2"}, getenv, io.Discard)
	if err != nil || o.nodeImage != "other:2" || len(o.namespaces) != 0 {
		t.Errorf("a flag doesn't win over the environment: %+v, %v", o, err)
	}
	o, err = parseOptions([]string{"--own-namespace=ops", "--own-labels=a=b,c/d=e"}, getenv, io.Discard)
	if err != nil || o.ownNamespace != "ops" || !maps.Equal(o.ownLabels, map[string]string{"a": "b", "c/d": "e"}) {
		t.Errorf("the operator's own place is %+v, %v", o, err)
	}
}

func TestBadOptionsAreNamed(t *testing.T) {
	for want, args := range map[string][]string{
		"--node-image":             {"--node-image="},
		`"Not_A_Name"`:             {"--watch-namespaces=Not_A_Name"},
		"--concurrency 0":          {"--concurrency=0"},
		`--log-format "xml"`:       {"--log-format=xml"},
		"--prometheus-url must be": {"--prometheus-url=http://user:password@prometheus.test"},
		"--jwks-url must be":       {"--jwks-url=http://keys.test"},
		`argument "stray"`:         {"stray"},
		"not defined: -nope":       {"--nope"},
		"one is missing":           {"--own-namespace=ops"},
		"belong together":          {"--own-labels=a=b"},
		`--own-labels "a"`:         {"--own-namespace=ops", "--own-labels=a"},
		`"Not A Name"`:             {"--own-namespace=Not A Name", "--own-labels=a=b"},
	} {
		_, err := parseOptions(args, func(string) string { return "image" }, io.Discard)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want it to mention %s", args, err, want)
		}
	}
}

func TestOptionsOfUpgradesAndFinalizers(t *testing.T) {
	environment := map[string]string{envNodeImage: "a", envFinalizerRole: "role"}
	getenv := func(name string) string { return environment[name] }
	got, err := parseOptions(nil, getenv, t.Output())
	if err != nil || got.maxUpgrades != 1 || got.finalizerRole != "role" {
		t.Errorf("got %+v and %v, want one upgrade at a time and the environment's Role", got, err)
	}
	if _, err := parseOptions([]string{"--max-concurrent-upgrades=-1"}, getenv, t.Output()); err == nil {
		t.Error("a negative limit: got no error, want one")
	}
}

func TestEveryRepeatedFlagWarns(t *testing.T) {
	var usage strings.Builder
	getenv := func(string) string { return "image" }
	_, _ = parseOptions([]string{"--help"}, getenv, &usage) // The error only says that it printed the help.
	names := regexp.MustCompile(`(?m)^  -(\S+)`).FindAllStringSubmatch(usage.String(), -1)
	if len(names) < 10 || !strings.Contains(usage.String(), "-concurrency int") {
		t.Fatalf("the help is %q, want all flags with their types", usage.String())
	}
	for _, match := range names {
		last, other := "--"+match[1]+"=1", "--"+match[1]+"=0"
		if match[1] == "log-level" {
			last, other = "--log-level=warn", "--log-level=debug"
		}
		for first, want := range map[string]int{last: 0, other: 1} {
			args := []string{first, last, "--version"} // With --version, no value is validated.
			o, err := parseOptions(args, getenv, io.Discard)
			if err != nil || len(o.flagWarnings) != want {
				t.Errorf("parseOptions(%q) warns %q, %v; want %d warnings", args, o.flagWarnings, err, want)
			}
		}
	}
}
