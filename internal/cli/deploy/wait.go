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

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/cli/kubectl"
	"github.com/conclave-dev/conclave/internal/cli/rollouts"
	"github.com/conclave-dev/conclave/internal/system/bounded"
)

// This file is the wait command. It polls a ConfigSet, the Kubernetes resource that declares keys, until the
// operator reports the result of their rollout.

// unusedGrace is how long the exported copy of a ConfigMap, such as web-live for web, may stay unused before the
// wait fails. Pods get the rolled-out keys only through that copy, but a deploy tool may update the workloads
// after the ConfigSet.
const unusedGrace = 20 * time.Second

// verdictGrace is how long a ConfigSet may lack a verdict, or a resource of a later sync wave may fail, before the wait
// fails. The rest of the same deploy may still end either.
const verdictGrace = 40 * time.Second

// These condition reasons end the wait. They are copied from api/v1, which the command line doesn't link.
const (
	reasonDelivered       = "Delivered"
	reasonKeysWithdrawn   = "KeysWithdrawn"
	reasonContentRejected = "ContentRejected"
	reasonKeysRefused     = "KeysRefused"
	reasonDeliveryBlocked = "DeliveryBlocked"
	reasonReplaced        = "Replaced"
)

// These are reasons of the condition Ready, also from api/v1.
const (
	reasonSynced           = "Synced"
	reasonStoreUnavailable = "StoreUnavailable"
)

// failureReasons are the reasons of a verdict that has failed.
var failureReasons = []string{reasonKeysWithdrawn, reasonContentRejected, reasonKeysRefused}

// These reasons are set by this command, not by the operator, once unusedGrace or verdictGrace has passed.
const (
	reasonCopiesUnused = "CopiesUnused"
	reasonNoVerdict    = "NoVerdict"
)

const (
	configSetType     = "configsets.conclave.dev"
	configChannelType = "configchannels.conclave.dev"
)

// ErrReplaced sets the exit status of a wait whose keys a later deploy has replaced. It is not printed.
var ErrReplaced = errors.New("replaced")

type waitOptions struct{ object string }

// WaitCommand returns the command "wait".
func WaitCommand(env *command.Env) *cobra.Command {
	o := new(waitOptions)
	return &cobra.Command{
		Use:   "wait configset/NAME",
		Short: "Wait until a ConfigSet's keys are rolled out",
		Long: `Wait until the ConfigChannels of a ConfigSet's keys have rolled out what the ConfigSet and
its sources hold now, and the pods of their ConfigExports run it. Run it after helm upgrade or kubectl
apply. New values that came with a pod template had no trial, so it also waits until their pods
have worked for one bake. A warning names each workload that was left behind, such as a paused one.
If no ConfigChannel rolls the keys out, the wait ends once the store has them.

It exits with status 8 if those keys are withdrawn or undone, or their pods fail. It exits with 4
if a later deploy replaces them, so don't roll back then. It exits with 1 if they are refused, if a
name matches nothing, or if for 20 s no workload uses an exported copy. It prints progress on
standard error. It waits through outages, and without a limit unless you pass --timeout. If it
ends early, the rollout continues.

It runs kubectl, and needs get on the ConfigSet and on its ConfigMaps and Secrets. Keys without
a ConfigChannel take 40 s unless it may also list ConfigChannels. Here, -n is the ConfigSet's
Kubernetes namespace.`,
		Example: "  conclave wait configset/web -n shop --timeout 30m",
		RunE:    command.RunE(env, runWait, o, &o.object),
	}
}

func runWait(ctx context.Context, env *command.Env, o *waitOptions) error {
	kind, name, _ := strings.Cut(o.object, "/")
	kindSpellings := []string{"configset", "configsets", "configset.conclave.dev", configSetType}
	if name == "" || !slices.Contains(kindSpellings, strings.ToLower(kind)) {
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
	// Errors from here on are not usage errors.
	env.Connected = true

	w := &waiter{kube: env.Kubectl(), object: configSetType + "/" + name}
	set, err := w.readSet(ctx)
	if err != nil {
		return err
	}
	// Keep to this Kubernetes context and namespace, even if the kubeconfig changes during the wait.
	w.kube = w.kube.Pinned(ctx, set.Metadata.Namespace)
	if w.awaited, err = set.readDeclaredKeys(ctx, w.kube); err != nil {
		return err
	}
	return w.wait(ctx, env)
}

// waiter follows the keys that a ConfigSet declared when the command began.
type waiter struct {
	kube kubectl.Config
	// object is the ConfigSet, as TYPE/NAME.
	object  string
	awaited declaredKeys
	// unusedSince is when the status began to list unused copies. It is zero while it lists none.
	unusedSince time.Time
	// noVerdictSince is when the status began to lack a verdict. It is zero while it has one.
	noVerdictSince time.Time
	// laterFailureSince is when a resource of a later sync wave began to fail. It is zero while none does.
	laterFailureSince time.Time
}

// wait polls the ConfigSet and prints the progress, until the rollout has a result or ctx ends.
func (w *waiter) wait(ctx context.Context, env *command.Env) error {
	var lastPrinted string
	backoff := bounded.Backoff{Min: 50 * time.Millisecond, Max: 2 * time.Second}
	for backoff.Wait(ctx) {
		status, err := w.poll(ctx)
		if errors.Is(err, kubectl.ErrForbidden) || errors.Is(err, kubectl.ErrNotFound) {
			return err
		}
		if err != nil {
			status.Message = "Can't read the ConfigSet, and will keep trying: " + err.Error()
		}
		switch status.Reason {
		case reasonDelivered:
			return env.ShowLine(status, status.Message)
		case reasonKeysWithdrawn, reasonContentRejected:
			return errors.Join(env.ShowLine(status, status.Message), rollouts.ErrWithdrawn)
		case reasonReplaced:
			return errors.Join(env.ShowLine(status, status.Message), ErrReplaced)
		case reasonKeysRefused, reasonCopiesUnused, reasonNoVerdict:
			return errors.New(status.Message)
		}
		if status.isStalled {
			return errors.New(status.Message)
		}
		if ctx.Err() != nil {
			break
		}
		if status.Message != lastPrinted {
			lastPrinted = status.Message
			fmt.Fprintln(env.Stderr, status.Message)
		}
	}
	return errors.New("stopped waiting before a verdict, but the rollout continues; to follow it, run this command again")
}

// poll returns the status of the awaited keys. A status without a reason only describes progress.
func (w *waiter) poll(ctx context.Context) (rolloutStatus, error) {
	set, err := w.readSet(ctx)
	if err != nil {
		return rolloutStatus{}, err
	}
	// The condition Ready says whether the keys are in the store, Stalled reports a failure, and Reconciling reports the
	// rollout's progress. A ConfigSet that another ConfigSet has replaced writes nothing more, and says so only
	// in Ready.
	ready := set.condition("Ready")
	if ready.Reason == reasonReplaced {
		return ready, nil
	}
	if set.isStalledOn(w.awaited) {
		return set.condition("Stalled"), nil
	}
	hasVerdict := set.condition("Reconciling").Reason != ""
	isUnsynced := ready.Reason != reasonSynced && set.hasObserved(w.awaited.generation)
	if !hasVerdict && (isUnsynced || set.storeHas(w.awaited)) {
		return w.resultWithoutVerdict(ctx, set, time.Now()), nil
	}
	w.noVerdictSince = time.Time{}
	if set.statusDescribes(w.awaited) {
		if status := w.trackLaterWaves(set, time.Now()); status.isStalled {
			return status, nil
		}
		return w.trackUnusedCopies(set, time.Now()), nil
	}

	// The status refers to other keys: either the operator is behind, or the ConfigSet has changed again.
	current, err := set.readDeclaredKeys(ctx, w.kube)
	if err != nil {
		return rolloutStatus{}, err
	}
	if !maps.Equal(current.keys, w.awaited.keys) {
		return rolloutStatus{Reason: reasonReplaced, Message: "Newer keys replaced these before a verdict."}, nil
	}
	w.awaited = current // Only the generation or digest can differ, such as after a Secret got a new label.
	progress := "The operator hasn't read these keys yet."
	// Any reason but Synced may explain the delay.
	if ready.Reason != "" && ready.Reason != reasonSynced {
		progress += " Its last report: " + ready.Message
	}
	return rolloutStatus{Message: progress}, nil
}

// resultWithoutVerdict returns the status of keys that no ConfigChannel rolls out. They are delivered once the store
// has them, unless a ConfigChannel seems to be meant for them. A ConfigSet that is still pending after verdictGrace
// fails.
func (w *waiter) resultWithoutVerdict(ctx context.Context, set *configSet, now time.Time) rolloutStatus {
	ready := set.condition("Ready")
	if w.noVerdictSince.IsZero() || ready.Reason == reasonStoreUnavailable {
		w.noVerdictSince = now
	}
	isOverdue := now.Sub(w.noVerdictSince) >= verdictGrace
	status := rolloutStatus{Message: "The store doesn't have the keys. The ConfigSet says: " + ready.Message}
	if ready.Reason == reasonSynced {
		var channels struct{ Items []configChannel }
		err := w.kube.Get(ctx, configChannelType, &channels)
		at := slices.IndexFunc(channels.Items, func(c configChannel) bool { return c.mayBeMeantFor(set.Spec.Prefix) })
		// Without the list, only time shows that the operator isn't about to notice a new ConfigChannel.
		isUnknown := err != nil && !errors.Is(err, kubectl.ErrNotFound)
		switch {
		case at >= 0:
			status.Message = fmt.Sprintf("ConfigChannel %s rolls out none of the keys. "+
				"If that lasts, correct its prefix and layers, or delete it.", channels.Items[at].Metadata.Name)
		case isUnknown && !isOverdue:
			status.Message = fmt.Sprintf("Can't list the ConfigChannels, so waiting %v for a verdict: %v",
				verdictGrace, err)
		default:
			const message = "The store has the keys. No ConfigChannel rolls them out."
			return rolloutStatus{Reason: reasonDelivered, Message: message}
		}
	}
	if isOverdue {
		status.Reason = reasonNoVerdict
	}
	return status
}

// trackLaterWaves returns the failure of a resource in a later sync wave of Argo CD, once it has lasted for
// verdictGrace, or else the zero value. Such a failure must not end the sync, so it shows only in the reason of the
// condition Stalled, which stays False.
func (w *waiter) trackLaterWaves(set *configSet, now time.Time) rolloutStatus {
	later := set.condition("Stalled")
	hasFailed := slices.Contains(failureReasons, later.Reason) || later.Reason == reasonDeliveryBlocked
	if !hasFailed || later.Reason == set.condition("Reconciling").Reason {
		w.laterFailureSince = time.Time{}
		return rolloutStatus{}
	}
	if w.laterFailureSince.IsZero() {
		w.laterFailureSince = now
	}
	if now.Sub(w.laterFailureSince) < verdictGrace {
		return rolloutStatus{}
	}
	later.isStalled = true
	return later
}

// trackUnusedCopies returns the rollout's status, which is normally the condition Reconciling. But if no
// workload refers to any of the copies, the keys reach no pod, and don't count as delivered. Unless the rollout
// has failed, the status is then pending, and becomes reasonCopiesUnused after unusedGrace.
func (w *waiter) trackUnusedCopies(set *configSet, now time.Time) rolloutStatus {
	status := set.condition("Reconciling")
	hasFailed := slices.Contains(failureReasons, status.Reason)
	if len(set.Status.UnusedCopies) == 0 || hasFailed {
		w.unusedSince = time.Time{}
		return status
	}
	if w.unusedSince.IsZero() {
		w.unusedSince = now
	}
	copies := strings.Join(set.Status.UnusedCopies, ", ")
	if now.Sub(w.unusedSince) < unusedGrace {
		return rolloutStatus{Message: "No workload refers to " + copies + " yet."}
	}
	message := "no workload refers to " + copies + ", so the pods aren't protected; " +
		"check the names in restart and in the pod templates, or deploy a protected chart with the post-renderer or the patch"
	return rolloutStatus{Reason: reasonCopiesUnused, Message: message}
}

func (w *waiter) readSet(ctx context.Context) (*configSet, error) {
	set := new(configSet)
	if err := w.kube.Get(ctx, w.object, set); err != nil {
		return nil, err
	}
	return set, nil
}
