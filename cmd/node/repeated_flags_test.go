package main

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// warningsOf parses a command's flags, runs all that precedes its own work, and returns its standard error.
func warningsOf(t *testing.T, name string, flags ...string) string {
	var stderr strings.Builder
	root := command()
	c, _, err := root.Find(strings.Fields(name))
	if err == nil {
		err = c.ParseFlags(flags)
	}
	if err != nil {
		t.Fatalf("node %s %s: %v", name, flags, err)
	}
	root.SetErr(&stderr)
	root.PersistentPreRun(c, nil)
	return stderr.String()
}

func TestEveryFlagKeepsBothValuesOrWarns(t *testing.T) {
	root := command()
	for _, c := range append(root.Commands(), root) {
		name := strings.TrimPrefix(c.CommandPath(), "node")
		c.Flags().VisitAll(func(f *pflag.Flag) {
			first, second := "--"+f.Name+"=1", "--"+f.Name+"=0"
			if f.Value.Type() == "duration" {
				first += "s"
			}
			got := warningsOf(t, name, first, second)
			want := f.Value.Type() != "stringSlice"
			if strings.Contains(got, "--"+f.Name+" is given more than once") != want {
				t.Errorf("node%s %s %s prints %q, want a warning: %t", name, first, second, got, want)
			}
			if got := warningsOf(t, name, first, first); got != "" {
				t.Errorf("node%s %s %[2]s prints %q, want nothing", name, first, got)
			}
		})
	}
}

func TestRepeatedFlagIsLoggedInTheLogFormat(t *testing.T) {
	got := warningsOf(t, "", "--log-format=json", "--initial-peers=a=a:1", "--initial-peers=b=b:1")
	if !strings.HasPrefix(got, "{") || !strings.Contains(got, "a=a:1") || !strings.Contains(got, "commas") {
		t.Errorf("node prints %q, want JSON with the dropped peer and the advice to use commas", got)
	}
}
