package kubectl

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"time"
)

const (
	// commandTimeout leaves time for a login in a browser.
	commandTimeout = 3 * time.Minute
	// tailBytes is how much of kubectl's messages is kept.
	tailBytes = 4 << 10
)

// ErrForbidden means that the user lacks a Kubernetes permission. The wrapping error names the permission.
var ErrForbidden = errors.New("missing Kubernetes right")

// ErrNotFound means that Get found no object. The wrapping error names it.
var ErrNotFound = errors.New("doesn't exist")

// Config says how to run kubectl. Empty fields take kubectl's defaults.
//
// The package runs the user's kubectl instead of calling the API server itself. So every way of signing in that works
// for kubectl, such as a cloud's credential plugin, works here too. Calling the API server would also link client-go
// into the command line's binary.
type Config struct {
	Kubeconfig, Context, Namespace string
	// Stdin and Stderr serve the prompts of a credential plugin in the first call.
	Stdin  io.Reader
	Stderr io.Writer
}

// Pinned returns the Config for the calls after the first. They don't prompt, and a later
// "kubectl config use-context" doesn't redirect them.
func (c Config) Pinned(ctx context.Context, namespace string) Config {
	c.Namespace = namespace
	c.Stdin = nil
	c.Stderr = nil
	if c.Context != "" {
		return c
	}
	current, err := c.output(ctx, "config", "current-context")
	if err == nil { // Inside a pod, there is no context.
		c.Context = strings.TrimSpace(string(current))
	}
	return c
}

// Get decodes the object TYPE/NAME, or the list TYPE. flags are further flags of kubectl get.
func (c Config) Get(ctx context.Context, object string, into any, flags ...string) error {
	out, err := c.output(ctx, append([]string{"get", object, "--ignore-not-found", "--output=json"}, flags...)...)
	if err != nil {
		return err
	}
	if len(out) == 0 {
		return fmt.Errorf("%s %w; check its name, and pass its Kubernetes namespace with -n", object, ErrNotFound)
	}
	if err := json.Unmarshal(out, into); err != nil {
		return fmt.Errorf("decode the output of kubectl get %s: %w", object, err)
	}
	return nil
}

// run runs kubectl until it exits or ctx ends.
func (c Config) run(ctx context.Context, stdout io.Writer, args ...string) error {
	var flags []string
	addIfSet := func(name, value string) {
		if value != "" {
			flags = append(flags, "--"+name+"="+value)
		}
	}
	addIfSet("kubeconfig", c.Kubeconfig)
	addIfSet("context", c.Context)
	addIfSet("namespace", c.Namespace)

	var messages tailWriter
	cmd := exec.CommandContext(ctx, "kubectl", append(flags, args...)...)
	cmd.Stdin = c.Stdin
	cmd.Stdout = stdout
	cmd.Stderr = io.MultiWriter(&messages, cmp.Or(c.Stderr, io.Discard))
	// Don't wait for the pipes to close: a browser that a credential plugin opened may have inherited them.
	cmd.WaitDelay = time.Second

	// Linux kills a tied child when the thread that started it exits, so keep this thread until kubectl ends.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	tieToParent(cmd)
	switch err := cmd.Run(); {
	case err == nil, errors.Is(err, exec.ErrWaitDelay):
		return nil
	case errors.Is(err, exec.ErrNotFound):
		return errors.New("kubectl is not in PATH; install it, or pass --endpoint")
	case ctx.Err() != nil:
		return fmt.Errorf("kubectl %s: %w", args[0], context.Cause(ctx))
	default:
		return parseError(args[0], cmp.Or(strings.TrimSpace(messages.text), err.Error()))
	}
}

// output runs kubectl for up to commandTimeout, and returns its standard output.
func (c Config) output(ctx context.Context, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	var out bytes.Buffer
	err := c.run(ctx, &out, args...)
	return out.Bytes(), err
}

// forbidden captures the object's name, if any, the user, the verb, the resource and the namespace in:
//
//	secrets "cfg-admin" is forbidden: User "ann" cannot get resource "secrets" ... in the namespace "shop"
var forbidden = regexp.MustCompile(`(?:( "[^"]+") is )?forbidden: User ("[^"]*") cannot (\w+) resource "([^"]+)".* in the namespace "([^"]+)"`)

// parseError turns kubectl's messages into an error. Unless they name a missing permission, it keeps only the
// last line before kubectl's pointer to its help.
func parseError(verb, messages string) error {
	if m := forbidden.FindStringSubmatch(messages); m != nil {
		return fmt.Errorf("%w: user %s needs a Role with %s on %s%s in namespace %s",
			ErrForbidden, m[2], m[3], m[4], m[1], m[5])
	}
	messages, _, _ = strings.Cut(messages, "\nSee 'kubectl ")
	last := messages[strings.LastIndexByte(messages, '\n')+1:]
	if strings.Contains(last, "(Forbidden)") {
		return fmt.Errorf("%w: %s", ErrForbidden, last)
	}
	return fmt.Errorf("kubectl %s: %s", verb, last)
}

// tailWriter keeps the last tailBytes of a stream, and passes them to onWrite after each write.
type tailWriter struct {
	text    string
	onWrite func(text string)
}

func (t *tailWriter) Write(p []byte) (int, error) {
	t.text += string(p)
	t.text = t.text[max(0, len(t.text)-tailBytes):]
	if t.onWrite != nil {
		t.onWrite(t.text)
	}
	return len(p), nil
}
