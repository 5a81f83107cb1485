package configexport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

const (
	// rolloutLevel is the feature level at which the leader knows exports.
	rolloutLevel = 6
	// verdictGrace is how much later than planned a pass may repeat the verdict of the one before.
	verdictGrace = 10 * time.Second
	// leaveTimeout bounds the last report of an export that stops reading.
	leaveTimeout = 2 * time.Second
)

// reader is what a pass leaves for the next. The operator can do without it.
type reader struct {
	// request identifies what the export reads. The leader keeps a row for each.
	request string
	source  source
	verdict store.Verdict
	expires time.Time
	// refusals holds, by a trial's name, why the API server refused one of its objects.
	refusals map[string]string
}

// leave tells the leader that an export has stopped reporting. If that fails, the export falls silent.
func (c *controller) leave(ctx context.Context, key client.ObjectKey) {
	known, _ := c.readers.LoadAndDelete(key)
	if r, ok := known.(*reader); ok {
		ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
		defer cancel()
		_, _ = r.source.report(ctx, r.leaving())
	}
}

func (r *reader) leaving() store.Verdict {
	return store.Verdict{ETag: r.verdict.ETag, State: store.ReaderLeaving, Facts: store.ReaderFacts{Kind: store.KindExport}}
}

// mode says what a pass does about spec.rollout.
type mode uint8

const (
	// off removes the trials. The export acts as without spec.rollout.
	off mode = iota
	// frozen changes nothing, because the store doesn't answer.
	frozen
	// on follows the plan.
	on
)

// rollout is the part of a pass that serves spec.rollout.
type rollout struct {
	*pass
	mode mode
	// lacks says why spec.rollout has no effect.
	lacks string
	// reader is nil while the export doesn't report.
	reader *reader
	// sets are the export's trials, and pods those of its workloads, trial pods included.
	sets []appsv1.ReplicaSet
	pods []corev1.Pod

	in        trial.Input
	plan      trial.Plan
	candidate content
	// sent is the verdict that in.Document answers.
	sent store.Verdict
}

const needsRights = "the operator may not run trials. Set the chart value rbac.restartWorkloads."

// observeRollout reads the trials and pods, and asks the channel what it gives the export.
// That precedes the read of the stable release, which is therefore never older than the answer.
func (p *pass) observeRollout(ctx context.Context) (*rollout, error) {
	r, spec := &rollout{pass: p}, &p.export.Spec
	var err error
	if spec.Rollout != nil && p.observed.mayRestart || p.export.Status.Rollout != nil {
		if err = r.readTrials(ctx); err != nil && !apierrors.IsForbidden(err) {
			return nil, err
		}
	}
	switch {
	case spec.Rollout == nil || p.stopped().Reason != "":
	case !p.observed.mayRestart || err != nil:
		r.lacks = needsRights
	case p.openErr != nil:
		r.fail(p.openErr)
		return r, nil
	case p.level < rolloutLevel:
		r.lacks = fmt.Sprintf("it needs feature level %d. Upgrade the RaftCluster, and set its spec.store.featureLevel.", rolloutLevel)
	default:
		if err := r.readPods(ctx); err != nil {
			return nil, err
		}
		r.ask(ctx)
		return r, nil
	}
	p.leave(ctx, client.ObjectKeyFromObject(p.export))
	return r, nil
}

// fail keeps the trials through an outage of the store, and ends them after any other error.
func (r *rollout) fail(err error) {
	if r.mode, r.openErr = off, err; configsync.Explain(err).Reason == v1.ReasonStoreUnavailable {
		r.mode = frozen
	}
}

// ask repeats the last verdict, and notes the reply.
func (r *rollout) ask(ctx context.Context) {
	key, spec := client.ObjectKeyFromObject(r.export), &r.export.Spec
	r.mode, r.in.Export, r.in.TrialPods = on, string(r.export.UID), int(ptr.Deref(spec.Rollout.TrialPods, 1))
	r.in.Memory = ptr.Deref(r.export.Status.Rollout, v1.ExportRolloutStatus{})
	request := fmt.Sprint(spec.Cluster, spec.Source.Namespace, renderOptions(spec))
	judges := slices.ContainsFunc(r.in.Workloads, func(w trial.Workload) bool { return w.Judges() })
	known, _ := r.readers.Load(key)
	if r.reader, _ = known.(*reader); r.reader == nil || r.reader.request != request || !judges {
		if r.leave(ctx, key); !judges {
			r.reader = nil
			return
		}
		r.reader = &reader{request: request}
		r.readers.Store(key, r.reader)
	}
	for name, refusal := range r.reader.refusals {
		r.in.Trials[name] = trial.Trial{Blocked: refusal, Pods: r.in.Trials[name].Pods}
	}
	if r.reader.source, r.sent = r.source, r.reader.verdict; !r.now.Before(r.reader.expires) {
		r.sent = trial.Greeting(&r.in)
	}
	reply, err := r.source.report(store.WithSensitive(ctx, &r.seen), r.sent)
	switch {
	case errors.Is(err, store.CodeNotFound) || errors.Is(err, store.CodeRenderConflict):
		// The leader selects no reader for which the candidate doesn't render, so this is the stable release.
		r.in.Document.Channel.Timeout = never
	case err != nil:
		r.fail(err)
	case reply.Channel.Uncounted:
		r.mode, r.lacks = off, fmt.Sprintf("channel %s doesn't count its reports. Add configexports:%s to the channel's reporters.", spec.Source.Channel, key.Namespace)
		r.reader.verdict, r.reader.expires = r.reader.leaving(), r.now.Add(r.Period+verdictGrace)
	case reply.Channel.Level < rolloutLevel:
		r.fail(errors.New("a member that answered is below feature level 6"))
	default:
		r.in.Document = *reply
	}
}

// decide makes the plan. If that shares the candidate, it becomes the content to export.
func (r *rollout) decide(ctx context.Context) {
	o := &r.observed
	if r.mode != on {
		return
	}
	if o.unusable().Reason == "" {
		r.in.Stable = o.digest(o.content.files)
	}
	candidate := *o
	if r.in.Document.Candidate {
		r.readContent(ctx, &candidate, r.in.Document.Release)
		if why := candidate.unusable(); why.Reason != "" {
			r.in.Invalid = strings.TrimSuffix(why.Message, ".")
		} else {
			r.in.Candidate, r.candidate = o.digest(candidate.content.files), candidate.content
		}
	}
	if r.stopped().Reason != "" {
		r.mode = off
		r.leave(ctx, client.ObjectKeyFromObject(r.export))
		return
	}
	for _, failure := range []configsync.Why{o.failure, candidate.failure} {
		if !slices.Contains([]string{"", v1.ReasonRenderFailed, v1.ReasonSourceEmpty, v1.ReasonTooLarge}, failure.Reason) {
			r.mode, o.failure = frozen, failure // It says nothing about the content.
			return
		}
	}
	r.in.Delivered, r.in.Now = o.delivered(), o.now
	r.plan = trial.Decide(&r.in)
	if o.restartPeriod = 0; r.plan.Share { // The way back must not wait.
		o.content, o.failure = candidate.content, candidate.failure
	}
}

// delivered returns the digest of the shared object, if all workloads were restarted for it.
func (o *observed) delivered() string {
	status := &o.export.Status
	if o.object == nil || o.digest(filesOf(o.object)) != status.Digest || len(status.PendingRestarts) > 0 {
		return ""
	}
	for _, w := range o.workloads {
		if w.digest != "" && w.digest != digestLabel(status) || o.lostRestart(w) {
			return ""
		}
	}
	return status.Digest
}

// describe adds the rollout to the status and to the reason of Ready. It returns further sentences.
func (r *rollout) describe(next *decision) (notes []string) {
	fine := next.why.Reason == v1.ReasonSynced
	switch r.mode {
	case frozen:
	case on:
		if next.status.Rollout = &r.plan.Memory; r.plan.Reason != "" && (fine || next.why.Reason == v1.ReasonSyncing) {
			next.why = configsync.Because(r.plan.Reason, "%s", r.plan.Message)
		} else if fine && r.reader == nil && slices.ContainsFunc(r.in.Workloads, func(w trial.Workload) bool { return w.Replicas > 0 }) {
			next.why.Reason = v1.ReasonRolloutUnavailable
		}
		return r.plan.Notes
	case off:
		// The status keeps the rollout until the trials are gone, and while a paused export may hold a candidate.
		if len(r.sets) == 0 && (r.export.Spec.Rollout == nil || r.lacks != "" || next.why.Reason == v1.ReasonSensitiveKeys) {
			next.status.Rollout = nil
		}
		if r.lacks != "" && fine {
			next.why.Reason = v1.ReasonRolloutUnavailable
		}
		if r.lacks != "" {
			return []string{"spec.rollout has no effect, because " + r.lacks}
		}
		if m := next.status.Rollout; m != nil && m.SharedTime != nil && next.why.Reason == v1.ReasonSyncPaused {
			return []string{"Warning: the workloads got a candidate before the pause, and a withdrawal doesn't reach them."}
		}
	}
	return nil
}

// act carries out the rest of the plan, once the status holds it. It returns the time until the next pass.
func (r *rollout) act(ctx context.Context) (time.Duration, error) {
	switch r.mode {
	case frozen:
		return r.Period / 5, nil
	case off:
		if len(r.sets) > 0 {
			return r.Period / 5, r.removeTrials(ctx)
		}
		return never, nil
	case on:
	}
	r.announce()
	advice, wait := r.in.Document.Channel, r.Period
	if advice.Rollout != 0 || r.plan.Memory.SharedTime != nil {
		wait = r.Period / 5
	} else if advice.Silence > 0 {
		wait = min(wait, advice.Silence/4)
	}
	changed := false
	if r.reader != nil {
		r.reader.verdict, r.reader.expires = r.plan.Verdict, r.now.Add(wait+verdictGrace)
	}
	if r.reader != nil && r.plan.Verdict != r.sent {
		reply, err := r.source.report(ctx, r.plan.Verdict)
		changed = err == nil && (reply.ETag != r.in.Document.ETag || reply.Candidate != r.in.Document.Candidate || reply.Channel != advice)
	}
	if changed || r.plan.Memory.Phase != r.in.Memory.Phase || r.plan.Memory.Retries != r.in.Memory.Retries {
		wait = min(wait, settleTime)
	}
	err := cmp.Or(r.removeTrials(ctx), r.deleteStuck(ctx))
	if !changed {
		r.runTrials(ctx)
	}
	return wait, err
}

// announce records an event for each new phase.
func (r *rollout) announce() {
	before, m := &r.in.Memory, &r.plan.Memory
	if m.Phase == before.Phase && m.ID == before.ID {
		return
	}
	var why configsync.Why
	eventType := corev1.EventTypeNormal
	switch {
	case m.Phase == v1.ExportRejected:
		RejectionsMetric.WithLabelValues(r.export.Namespace, r.export.Name).Inc()
		eventType, why = corev1.EventTypeWarning, configsync.Because("Rejected", "Rejected release %s: %s.", m.Release, m.Failure)
	case m.Phase == v1.ExportUpdating && m.FailsOnStable:
		eventType, why = corev1.EventTypeWarning, configsync.Because("Rescued", "The workloads get release %s early, because they fail on the stable content.", m.Release)
	case m.Phase == v1.ExportUpdating:
		why = configsync.Because("Updating", "The workloads get release %s.", m.Release)
	default:
		return
	}
	r.Record(r.export, nil, eventType, why)
}
