package cli

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/repeatedflag"
	"github.com/conclave-dev/conclave/test/tier"
)

// twoValues returns two values that a flag accepts.
func twoValues(f *pflag.Flag) (first, second string) {
	switch {
	case f.Value.Type() == "bool":
		return "true", "false"
	case f.Value.Type() == "duration":
		return "11s", "22s"
	case f.Name == "output":
		return "yaml", "json"
	}
	return "11", "22"
}

func newTestRoot(stderr io.Writer) *cobra.Command {
	program := command.Program{Getenv: func(string) string { return "" }, Stderr: stderr}
	return rootCommand(&command.Env{Program: program})
}

// parseTwice gives a command one flag twice, and runs all that precedes the command's own work. It returns the flag's
// value, and the warnings.
func parseTwice(t *testing.T, path []string, name, first, second string) (value, warnings string) {
	var stderr bytes.Buffer
	cmd, _, err := newTestRoot(&stderr).Find(path)
	if err == nil {
		err = cmd.ParseFlags([]string{"--" + name + "=" + first, "--" + name + "=" + second})
	}
	if err != nil {
		t.Fatalf("%s --%s: %v", path, name, err)
	}
	hook := cmd
	for hook.PersistentPreRunE == nil {
		hook = hook.Parent()
	}
	cmd.SetContext(t.Context())
	_ = hook.PersistentPreRunE(cmd, nil) // The made-up values may be refused after the warning.
	return cmd.Flag(name).Value.String(), stderr.String()
}

func TestEveryFlagKeepsBothValuesOrWarns(t *testing.T) {
	tier.Long(t)
	t.Setenv("HOME", t.TempDir())
	count := 0
	var visit func(cmd *cobra.Command, path []string)
	visit = func(cmd *cobra.Command, path []string) {
		check := func(f *pflag.Flag) {
			count++
			first, second := twoValues(f)
			warning := "--" + f.Name + " is given more than once"
			value, warnings := parseTwice(t, path, f.Name, first, second)
			keepsBoth := strings.Contains(value, first) && strings.Contains(value, second)
			if !strings.Contains(value, second) || keepsBoth == strings.Contains(warnings, warning) {
				t.Errorf("%s --%s twice gives %q and warns %q, want either both values or the last and a warning",
					path, f.Name, value, warnings)
			}
			takesCommas := strings.Contains(f.Usage, "commas") || strings.Contains(f.Usage, "comma-") ||
				strings.Contains(f.Usage, "prod,eu")
			if takesCommas && !keepsBoth && !strings.Contains(warnings, repeatedflag.UseCommas) {
				t.Errorf("%s --%s twice warns %q, want the advice to use commas", path, f.Name, warnings)
			}
			if _, warnings = parseTwice(t, path, f.Name, first, first); strings.Contains(warnings, warning) {
				t.Errorf("%s --%s with one value twice warns %q, want no warning", path, f.Name, warnings)
			}
		}
		cmd.LocalFlags().VisitAll(check)
		cmd.InheritedFlags().VisitAll(check)
		for _, child := range cmd.Commands() {
			visit(child, append(path[:len(path):len(path)], child.Name()))
		}
	}
	visit(newTestRoot(io.Discard), nil)
	t.Logf("%d flags of commands", count)
}

func TestRepeatedFlagWarnsAndKeepsTheLastValue(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay common/log --value info", "", exitOK, "")
	g.want("put pay web/port --value 80", "", exitOK, "")
	once := g.want("render pay --prefix web/", "", exitOK, "")
	twice := g.want("render pay --prefix common/ --prefix web/", "", exitOK,
		`only its last value counts, not "common/"; to merge several, give the first as --prefix and the others as --overlay`)
	if twice.out != once.out {
		t.Errorf("render with two prefixes prints %q, want %q", twice.out, once.out)
	}
	g.want("channel set pay c --prefix common/ --prefix web/", "", exitOK, "give each as --layer")
	const same = "render pay --prefix web/ --prefix web/ --timeout 60s --timeout 1m -o json --output JSON"
	if got := g.want(same, "", exitOK, "").err; got != "" {
		t.Errorf("%s prints %q, want nothing", same, got)
	}
}

func TestRepeatedFlagIsRefusedByStrictAndHidesSecrets(t *testing.T) {
	g := newAPIFixture(t)
	got := g.want("put pay k --value hunter2 --value b --strict", "", exitUsage, "--value is given more than once").err
	g.want("get pay k", "", exitNotFound, "")
	got += g.want("version --ca https://u:hunter2@a/ --ca b", "", exitOK, "--ca is given more than once").err
	if strings.Contains(got, "hunter2") {
		t.Errorf("the warnings are %q, want no secret", got)
	}
	g.saveConfig(fileTree{"a": "1"})
	for _, name := range []string{"check", "import"} {
		g.want(name+" pay config --prefix a/ --prefix b/ --strict", "", exitUsage, "omit --strict")
		g.want(name+" pay config --prefix a/ --prefix b/", "", exitOK, "more than once")
	}
}
