package cli

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/system/repeatedflag"
	"github.com/conclave-dev/conclave/test/harness/tier"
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
// value, and the error and warnings.
func parseTwice(t *testing.T, path []string, name, first, second string) (value, messages string) {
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
	err = hook.PersistentPreRunE(cmd, nil) // The made-up values may be refused for other reasons too.
	return cmd.Flag(name).Value.String(), fmt.Sprint(err, &stderr)
}

func TestEveryRepeatedFlagKeepsBothValuesOrIsOverriddenOrRefused(t *testing.T) {
	tier.Long(t)
	t.Setenv("HOME", t.TempDir())
	count := 0
	var visit func(cmd *cobra.Command, path []string)
	visit = func(cmd *cobra.Command, path []string) {
		check := func(f *pflag.Flag) {
			count++
			first, second := twoValues(f)
			refusal := "--" + f.Name + " is given more than once"
			value, messages := parseTwice(t, path, f.Name, first, second)
			keepsBoth := strings.Contains(value, first) && strings.Contains(value, second)
			wantRefusal := !keepsBoth && !isOverridable(cmd, f.Name)
			if !strings.Contains(value, second) || strings.Contains(messages, refusal) != wantRefusal {
				t.Errorf("%s --%s twice gives %q and says %q, want the last value, and a refusal: %t",
					path, f.Name, value, messages, wantRefusal)
			}
			takesCommas := strings.Contains(f.Usage, "commas") || strings.Contains(f.Usage, "comma-") ||
				strings.Contains(f.Usage, "prod,eu")
			if takesCommas && wantRefusal && !strings.Contains(messages, repeatedflag.UseCommas) {
				t.Errorf("%s --%s twice says %q, want the advice to use commas", path, f.Name, messages)
			}
			if _, messages = parseTwice(t, path, f.Name, first, first); strings.Contains(messages, refusal) {
				t.Errorf("%s --%s with one value twice says %q, want no refusal", path, f.Name, messages)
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

func TestRepeatedFlagThatSelectsOrCarriesDataIsRefused(t *testing.T) {
	g := newAPIFixture(t)
	g.saveConfig(fileTree{"a": "1"})
	for line, says := range map[string]string{
		"render pay --prefix common/ --prefix web/":           "give the first as --prefix and the others as --overlay",
		"agent pay --prefix common/ --prefix web/ -- true":    "give the first as --prefix",
		"channel set pay c --prefix common/ --prefix web/":    "give each as --layer",
		"put pay k --value hunter2 --value b":                 "--value is given more than once",
		"put pay k --value 1 --if-match 1 --if-match 2":       "--if-match is given more than once",
		"import pay config --prefix a/ --prefix b/":           "give it once",
		"import pay config --format lines --format directory": "--format is given more than once",
		"check pay config --prefix a/ --prefix b/":            "give it once",
		"rollback pay --to 1 --to 2 --yes":                    "--to is given more than once",
	} {
		if got := g.want(line, "", exitUsage, says); strings.Contains(got.err, "hunter2") {
			t.Errorf("%s prints %q, want no value", line, got.err)
		}
	}
	g.want("get pay k", "", exitNotFound, "")
}

func TestRepeatedFlagOfConnectionOrOutputTakesItsLastValue(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay web/port --value 80", "", exitOK, "")
	other := startNode(t)
	line := "--endpoint " + other + " render pay --endpoint " + g.server.URL + " " +
		"--prefix web/ --prefix web/ --timeout 1ns --timeout 1m -o json -o text " +
		"--format yaml --format env --client-token-file missing --client-token-file app"
	if got := g.want(line, "", exitOK, "PORT="); got.err != "" {
		t.Errorf("%s prints %q, want nothing", line, got.err)
	}
}

func TestScriptMayOverrideItsOwnBake(t *testing.T) {
	g := newAPIFixture(t)
	g.want("channel set pay live --prefix web/ --bake 1s --silence 20s --bake 12s --silence 10s", "", exitOK, "")
	g.want("channel get pay live", "", exitOK, "12s")
}

func TestFlagDoesNotTakeTheNextFlagAsItsValue(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay k --value secret", "", exitOK, "")
	for _, line := range []string{
		"put pay k --value --dry-run", "put pay k --value --type=text/plain", "put pay k --value -h",
		"put pay k --value x --reason --dry-run", "put pay k --value x --idempotency-key --dry-run",
		"--timeout 5s patch pay k --value --dry-run", "delete pay --prefix= --yes --reason --dry-run",
	} {
		g.want(line, "", exitUsage, "has no value, because the flag --")
	}
	g.want("get pay k", "", exitOK, "secret")
	for flag, want := range map[string]string{
		"--value=--dry-run": "--dry-run", "--value --verbose": "--verbose", "--value -1": "-1", "--value -other": "-other",
	} {
		g.want("put pay k --admin "+flag, "", exitOK, "")
		if got := g.want("get pay k", "", exitOK, "").out; got != want {
			t.Errorf("put %s stored %q, want %q", flag, got, want)
		}
	}
	// The words after -- belong to the program.
	g.want("agent pay -- true --prefix --once", "", exitOK, "")
}
