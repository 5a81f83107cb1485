package deploy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/bounded"
	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/cli/kubectl"
	"github.com/conclave-dev/conclave/internal/cli/rollouts"
)

// The time between two reads of the ConfigSet doubles from the first to the second.
const (
	firstPause   = 50 * time.Millisecond
	longestPause = 2 * time.Second
)

// unusedGrace is how long no workload may use a copy. A deploy tool may update the workloads after the ConfigSet.
const unusedGrace = 20 * time.Second

// These reasons end the wait. They are those of api/v1, which the command line doesn't link.
const (
	reasonDelivered       = "Delivered"
	reasonKeysWithdrawn   = "KeysWithdrawn"
	reasonContentRejected = "ContentRejected"
	reasonKeysRefused     = "KeysRefused"
	reasonChannelMismatch = "ChannelMismatch"
	reasonReplaced        = "Replaced"
)

// reasonCopiesUnused is the command's own verdict, once unusedGrace has passed.
const reasonCopiesUnused = "CopiesUnused"

const configSetType = "configsets.conclave.dev"

var errNoChannel = errors.New("the ConfigSet has no spec.waitFor; set it to the name of the ConfigChannel that rolls out its keys")

type waitOptions struct{ object string }

// WaitCommand returns the command "wait".
func WaitCommand(env *command.Env) *cobra.Command {
	o := new(waitOptions)
	return &cobra.Command{
		Use:   "wait configset/NAME",
		Short: "Wait until a ConfigSet's keys are rolled out",
		Long: `Wait until the ConfigChannel in a ConfigSet's spec.waitFor has rolled out what the
ConfigSet and its sources hold now. Run it after helm upgrade or kubectl apply.

It exits with status 8 if those keys are withdrawn, undone or replaced. It exits with 1 if they
are refused, if the ConfigSet is otherwise Stalled, or if for 20 s no workload refers to an
exported copy. It prints progress on standard error. It waits through outages, and without a
limit unless you pass --timeout. If it ends early, the rollout continues.

It runs kubectl, and needs get on the ConfigSet and on its ConfigMaps and Secrets. Here, -n
is the ConfigSet's Kubernetes namespace.`,
		Example: "  conclave wait configset/web -n shop --timeout 30m",
		RunE:    command.RunE(env, runWait, o, &o.object),
	}
}

func runWait(ctx context.Context, env *command.Env, o *waitOptions) error {
	kind, name, _ := strings.Cut(o.object, "/")
	if name == "" || !slices.Contains([]string{"configset", "configsets", "configset.conclave.dev", configSetType}, strings.ToLower(kind)) {
		return fmt.Errorf("%q names no ConfigSet; write configset/NAME", o.object)
	}
	if err := command.RefuseEmpty(env.GivenFlags("namespace", "context", "kubeconfig")); err != nil {
		return err
	}
	env.WarnIgnored("wait reads only from Kubernetes", "endpoint", "cluster", "service-account")
	if env.Changed("timeout") {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, env.Timeout)
		defer cancel()
	}
	env.Connected = true

	w := &waiter{kube: env.Kubectl(), object: configSetType + "/" + name}
	set, err := w.readSet(ctx)
	if err != nil {
		return err
	}
	w.kube = w.kube.Pinned(ctx, set.Metadata.Namespace)
	if w.awaited, err = set.readContent(ctx, w.kube); err != nil {
		return err
	}
	return w.wait(ctx, env)
}

// waiter follows the keys that a ConfigSet declared when the command began.
type waiter struct {
	kube    kubectl.Config
	object  string
	awaited content
	// unusedSince is when the status began to list unused copies. It is zero while it lists none.
	unusedSince time.Time
}

func (w *waiter) wait(ctx context.Context, env *command.Env) error {
	var shown, lastMessage string
	for pause := firstPause; bounded.Sleep(ctx, pause); pause = min(2*pause, longestPause) {
		v, err := w.poll(ctx)
		if errors.Is(err, kubectl.ErrForbidden) || errors.Is(err, kubectl.ErrNotFound) || errors.Is(err, errNoChannel) {
			return err
		}
		if err != nil {
			v.Message = "Can't read the ConfigSet, and will keep trying: " + err.Error()
		}
		switch v.Reason {
		case reasonDelivered:
			return env.ShowLine(v, v.Message)
		case reasonKeysWithdrawn, reasonContentRejected, reasonReplaced:
			return errors.Join(env.ShowLine(v, v.Message), rollouts.ErrWithdrawn)
		case reasonKeysRefused, reasonChannelMismatch, reasonCopiesUnused:
			return errors.New(v.Message)
		}
		if v.isStalled {
			return errors.New(v.Message)
		}
		if ctx.Err() != nil {
			break
		}
		lastMessage = v.Message
		if line := progressLine(v.Message); line != shown {
			shown = line
			fmt.Fprintln(env.Stderr, line)
		}
	}
	if lastMessage != shown {
		fmt.Fprintln(env.Stderr, lastMessage)
	}
	return errors.New("stopped waiting before a verdict, but the rollout continues; to follow it, run this command again")
}

// progressLine leaves the details of a withdrawal to the verdict. Until then, each status repeats them.
func progressLine(message string) string {
	if strings.Contains(message, " was withdrawn") {
		return "A rollout failed. The verdict waits for the next one."
	}
	return message
}

// poll returns the verdict on the awaited keys. One without a reason only describes the progress.
func (w *waiter) poll(ctx context.Context) (verdict, error) {
	set, err := w.readSet(ctx)
	if err != nil {
		return verdict{}, err
	}
	ready := set.condition("Ready")
	if ready.Reason == reasonReplaced {
		return ready, nil
	}
	if set.isStalledOn(w.awaited) {
		return set.condition("Stalled"), nil
	}
	if set.describes(w.awaited) {
		return w.trackUnusedCopies(set, time.Now()), nil
	}

	// Either the operator is behind, or the ConfigSet has moved on.
	now, err := set.readContent(ctx, w.kube)
	if err != nil {
		return verdict{}, err
	}
	if !maps.Equal(now.keys, w.awaited.keys) {
		return verdict{Reason: reasonReplaced, Message: "Newer keys replaced these before a verdict."}, nil
	}
	w.awaited = now // A new message or a Secret's new label changes no key.
	progress := "The operator hasn't read these keys yet."
	if ready.Reason != "" && ready.Reason != "Synced" {
		progress += " Its last report: " + ready.Message
	}
	return verdict{Message: progress}, nil
}

// trackUnusedCopies returns the operator's verdict, unless no workload refers to a copy.
// A delivery then reaches no pod, so it doesn't count.
func (w *waiter) trackUnusedCopies(set *configSet, now time.Time) verdict {
	v := set.condition("Reconciling")
	hasFailed := slices.Contains([]string{reasonKeysWithdrawn, reasonContentRejected, reasonKeysRefused}, v.Reason)
	if len(set.Status.UnusedCopies) == 0 || hasFailed {
		w.unusedSince = time.Time{}
		return v
	}
	if w.unusedSince.IsZero() {
		w.unusedSince = now
	}
	copies := strings.Join(set.Status.UnusedCopies, ", ")
	if now.Sub(w.unusedSince) < unusedGrace {
		return verdict{Message: "No workload refers to " + copies + " yet."}
	}
	message := "no workload refers to " + copies + ", so the pods aren't protected; deploy with the post-renderer or the patch"
	return verdict{Reason: reasonCopiesUnused, Message: message}
}

func (w *waiter) readSet(ctx context.Context) (*configSet, error) {
	set := new(configSet)
	if err := w.kube.Get(ctx, w.object, set); err != nil {
		return nil, err
	}
	if set.Spec.WaitFor == "" {
		return nil, errNoChannel
	}
	return set, nil
}
