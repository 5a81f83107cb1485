package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// runTests runs go test. It prints a line for each package, and the output of each failed test.
func runTests(ctx context.Context, args []string, out io.Writer) error {
	separator := slices.Index(args, "--")
	if separator < 0 || separator == len(args)-1 {
		return errUsage
	}
	flags, selection := withParallelism(args[:separator]), args[separator+1:]
	if tier.Name(os.Getenv(tier.Variable)) == tier.NameCI {
		var err error
		selection, err = selectCITests(ctx, selection)
		if err != nil {
			return err
		}
	}
	events, err := openEvents()
	if err != nil {
		return err
	}
	defer events.Close()

	view := &progress{out: out}
	lines := &lineWriter{each: func(line []byte) { view.show(parseEvent(line)) }}
	goTest := command(ctx, "go", slices.Concat([]string{"test", "-json"}, flags, selection)...)
	goTest.Stdout = io.MultiWriter(events, lines)
	goTest.Stderr = os.Stderr
	err = goTest.Run()
	lines.flush()
	for _, skip := range view.skips {
		fmt.Fprintln(out, skipPrefix+skip)
	}
	switch {
	case err != nil:
		return fmt.Errorf("go test: %w", err)
	case view.passed == 0 && len(view.skips) == 0:
		return errors.New("no test ran: check the packages and the tier")
	case len(view.skips) > 0 && tier.Strict():
		return errStrict
	}
	return nil
}

// withParallelism replaces the flag -two-per-core with go test's -p. It is for packages whose tests often wait for
// timers, the disk or an API server, and would leave cores idle. A -p in GOFLAGS has priority.
func withParallelism(flags []string) []string {
	at := slices.Index(flags, "-two-per-core")
	if at < 0 {
		return flags
	}
	flags = slices.Delete(slices.Clone(flags), at, at+1)
	if strings.Contains(" "+os.Getenv("GOFLAGS"), " -p=") {
		return flags
	}
	return append(flags, fmt.Sprint("-p=", 2*runtime.GOMAXPROCS(0))) // GOMAXPROCS follows a container's CPU limit.
}

// selectCITests returns the arguments that make go test run only the tests that call tier.CI. Short tests need
// this filter: they never skip themselves, and make test has already run them.
func selectCITests(ctx context.Context, packages []string) ([]string, error) {
	tests, err := findFunctions(ctx, "Test", packages)
	if err != nil {
		return nil, err
	}
	var names, selected []string
	for _, test := range tests {
		if test.mentions("tier", "CI") {
			names = append(names, test.name())
			selected = append(selected, test.pkg)
		}
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("no test in %v calls tier.CI", packages)
	}
	pattern := "^(" + strings.Join(names, "|") + ")$"
	return append([]string{"-run", pattern}, slices.Compact(selected)...), nil
}

// openEvents opens the file in which the outer "runner phases" collects the test events of the current make
// target. Without such a runner, the events are dropped.
func openEvents() (*os.File, error) {
	path := os.Getenv(eventsVariable)
	if path == "" {
		path = os.DevNull
	}
	return os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
}

// progress prints the results of a run as they come.
type progress struct {
	tally
	out io.Writer
}

func (p *progress) show(e event) {
	printed := p.add(e)
	isPackage := e.Test == ""
	switch {
	case e.Action == "build-output":
		fmt.Fprint(p.out, e.Output)
	case e.Action == "output" && isEvidence(e.Output):
		fmt.Fprintf(p.out, "%s: %s\n", e.Test, strings.TrimSpace(e.Output))
	case e.Action == "pass" && isPackage:
		fmt.Fprintf(p.out, "ok    %-46s %6.1f s\n", e.Package, e.Elapsed)
	case e.Action == "fail" && isPackage:
		p.showUnfinished(e.Package)
		fmt.Fprint(p.out, strings.Join(printed, ""))
	case e.Action == "fail":
		fmt.Fprint(p.out, strings.Join(printed, ""))
	}
}

// showUnfinished prints the output of the tests that a panic or a timeout has cut off.
func (p *progress) showUnfinished(pkg string) {
	byName := func(a, b testID) int { return strings.Compare(a.test, b.test) }
	for _, id := range slices.SortedFunc(maps.Keys(p.output), byName) {
		if id.pkg == pkg {
			fmt.Fprint(p.out, strings.Join(p.output[id], ""))
			delete(p.output, id)
		}
	}
}

// isEvidence reports whether a test has marked a line as a measurement for the manual. Only measurements of the
// release tier count, in which tests run at full size.
func isEvidence(line string) bool {
	return tier.Full() && strings.Contains(line, "EVIDENCE")
}
