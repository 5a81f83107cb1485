package main

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
)

// minInputs is the number of inputs that each fuzz test must try.
const minInputs = 10_000

// runFuzz runs each fuzz test of the packages for the duration. If a test tries fewer than minInputs in that
// time, it runs again for minInputs more.
func runFuzz(ctx context.Context, duration string, packages []string, out io.Writer) error {
	tests, err := findFunctions(ctx, "Fuzz", packages)
	if err != nil {
		return err
	}
	if len(tests) == 0 {
		return fmt.Errorf("%v have no fuzz test", packages)
	}
	total := 0
	for _, test := range tests {
		inputs, err := fuzz(ctx, test, duration)
		if err != nil {
			return err
		}
		if inputs < minInputs {
			// For -fuzztime, "10000x" means 10,000 inputs.
			more, err := fuzz(ctx, test, strconv.Itoa(minInputs)+"x")
			if err != nil {
				return err
			}
			inputs += more
		}
		id := testID{strings.TrimPrefix(test.pkg, modulePrefix), test.name()}
		if inputs < minInputs {
			return fmt.Errorf("%s tried %d inputs, and must try %d", id, inputs, minInputs)
		}
		fmt.Fprintf(out, "ok    %-56s %9d inputs\n", id, inputs)
		total += inputs
	}
	fmt.Fprintf(out, "%d fuzz tests tried %d inputs.\n", len(tests), total)
	return nil
}

// fuzz runs one fuzz test, and returns the number of inputs that it tried.
func fuzz(ctx context.Context, test function, duration string) (int, error) {
	// Without a limit, Go may spend the whole time on minimizing one new input.
	args := []string{
		"test", test.pkg, "-vet=off", "-run", "^$", "-fuzz", "^" + test.name() + "$",
		"-fuzztime", duration, "-fuzzminimizetime", "20x",
	}
	printed, err := command(ctx, "go", args...).CombinedOutput()
	if err != nil && fuzzerDeadline.Match(printed) {
		printed, err = command(ctx, "go", args...).CombinedOutput()
	}
	if err != nil {
		return 0, fmt.Errorf("%s%s in %s: %w", printed, test.name(), test.pkg, err)
	}
	return triedInputs(string(printed)), nil
}

// fuzzerDeadline matches a failure that no input caused. On a busy machine, the fuzzer of Go 1.26 can report the end
// of its own -fuzztime as an error (go.dev/issue/75804).
var fuzzerDeadline = regexp.MustCompile(`(?m)^--- FAIL: \S+ \(\S+\)\n +context deadline exceeded\nFAIL$`)

// progressLine matches a line such as "fuzz: elapsed: 3s, execs: 1234 (411/sec)".
var progressLine = regexp.MustCompile(`(?m)^fuzz: elapsed: \S+ execs: (\d+)`)

// triedInputs returns the count in the fuzzer's last line of progress.
func triedInputs(printed string) int {
	inputs := 0
	for _, match := range progressLine.FindAllStringSubmatch(printed, -1) {
		inputs, _ = strconv.Atoi(match[1]) // The pattern admits only digits.
	}
	return inputs
}
