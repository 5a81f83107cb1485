package mutants

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// A Catch is the result of running the simulator with one bug.
type Catch struct {
	Bug Bug
	// Seed is the first seed that failed, 0 when none did within the budget.
	Seed int
	// Oracle is the first line of the simulator's failure message.
	Oracle string
	Took   time.Duration
}

var failureLine = regexp.MustCompile(`FAILED seed=(\d+): ([^\n]*)`)

// Hunt builds the simulator with the bug, and runs seeds 1 to budget until one fails. root is the module's
// directory, and dir is for temporary files.
func Hunt(ctx context.Context, root, dir string, bug Bug, budget int) (Catch, error) {
	began := time.Now()
	overlay, err := bug.patch.overlay(root, dir)
	if err != nil {
		return Catch{}, fmt.Errorf("%s: %w", bug.Name, err)
	}
	binary := filepath.Join(dir, "sim.test")
	if out, err := command(ctx, root, "go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", overlay,
		"-o", binary, "./test/sim/cluster"); err != nil {
		return Catch{}, fmt.Errorf("%s: build: %w\n%s", bug.Name, err, out)
	}
	out, err := command(ctx, root, binary, "-test.run", "^TestSeeds$", "-test.timeout", "0",
		"-seeds", strconv.Itoa(budget), "-first", "1", "-stop-at-first-failure")
	if err := os.Remove(binary); err != nil {
		return Catch{}, err
	}
	catch := Catch{Bug: bug, Took: time.Since(began)}
	var exit *exec.ExitError
	switch {
	case err == nil:
		return catch, nil
	case !errors.As(err, &exit) || ctx.Err() != nil:
		return Catch{}, fmt.Errorf("%s: %w", bug.Name, err)
	}
	// Seeds run in parallel, so several may fail. All seeds below a failing one ran to completion, so the lowest
	// reported seed is the first that fails.
	for _, found := range failureLine.FindAllSubmatch(out, -1) {
		seed, err := strconv.Atoi(string(found[1]))
		if err != nil {
			return Catch{}, err
		}
		if catch.Seed == 0 || seed < catch.Seed {
			catch.Seed, catch.Oracle = seed, string(found[2])
		}
	}
	if catch.Seed == 0 {
		return Catch{}, fmt.Errorf("%s: the simulator ended without naming a seed:\n%s", bug.Name, tail(out))
	}
	return catch, nil
}

// Apply returns the files that the bug's patch changes in the module in root, by their paths.
func (b Bug) Apply(root string) (map[string]string, error) { return b.patch.apply(root) }

// command runs a program in root and returns its combined output.
func command(ctx context.Context, root, name string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = root
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	err := cmd.Run()
	return out.Bytes(), err
}

// tail returns the end of a program's output.
func tail(out []byte) []byte {
	const maxBytes = 4000
	return out[max(0, len(out)-maxBytes):]
}

// Table formats the results as a Markdown table.
func Table(catches []Catch, budget int) string {
	var b strings.Builder
	caught := 0
	for _, c := range catches {
		if c.Seed > 0 {
			caught++
		}
	}
	fmt.Fprintf(&b, "%d of %d planted bugs caught within %d seeds each.\n\n", caught, len(catches), budget)
	fmt.Fprintf(&b, "| no | name | caught by seed | what the simulator said |\n|---|---|---|---|\n")
	for _, c := range catches {
		seed := strconv.Itoa(c.Seed)
		if c.Seed == 0 {
			seed = "not within " + strconv.Itoa(budget)
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", c.Bug.Number, c.Bug.Name, seed, cell(c.Oracle))
	}
	return b.String()
}

// cell shortens a text and replaces its pipes, so that it fits into a table cell.
func cell(text string) string {
	const longest = 140
	text = strings.ReplaceAll(strings.TrimSpace(text), "|", "/")
	if len(text) > longest {
		text = text[:longest] + "..."
	}
	return text
}
