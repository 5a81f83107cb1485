package kube

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// commandTimeout bounds every command, waiting ones included.
const commandTimeout = 2 * time.Minute

// pollInterval is the time between two checks of a condition.
const pollInterval = 50 * time.Millisecond

// try runs a command and returns its standard output. Its standard error is part
// of the error.
func (*suite) try(ctx context.Context, stdin, name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	command := exec.CommandContext(ctx, name, args...)
	command.Stdin = strings.NewReader(stdin)
	command.WaitDelay = time.Second // Don't wait for the children of a killed command.
	output, err := command.Output()
	if err != nil {
		text := ""
		if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
			text = ": " + strings.TrimSpace(string(exit.Stderr))
		}
		err = fmt.Errorf("%s %s: %w%s", name, strings.Join(args, " "), err, text)
	}
	return string(output), err
}

// run is try for a command that has to succeed.
func (s *suite) run(t *testing.T, name string, args ...string) string {
	t.Helper()
	output, err := s.try(t.Context(), "", name, args...)
	if err != nil {
		t.Fatal(err)
	}
	return output
}

// kubectl runs kubectl in testNamespace.
func (s *suite) kubectl(t *testing.T, args ...string) string {
	t.Helper()
	return s.run(t, "kubectl", append([]string{"--namespace", testNamespace}, args...)...)
}

// apply applies a manifest in testNamespace. The error includes kubectl's message.
func (s *suite) apply(t *testing.T, manifest string) error {
	t.Helper()
	_, err := s.try(t.Context(), manifest, "kubectl", "--namespace", testNamespace, "apply", "--filename", "-")
	return err
}

// await calls poll until it reports done. On a timeout, it fails the test and prints the last observation.
func (*suite) await(t *testing.T, what string, within time.Duration, poll func(context.Context) (done bool, seen any)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	var last any = "nothing"
	for {
		done, seen := poll(ctx)
		if done {
			return
		}
		if ctx.Err() == nil {
			last = seen // After the timeout, seen would only be the context's error.
		}
		select {
		case <-ctx.Done():
			t.Fatalf("waited %v for %s; last seen: %v", within, what, last)
		case <-time.After(pollInterval):
		}
	}
}
