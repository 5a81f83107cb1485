package fleet

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
	"github.com/conclave-dev/conclave/internal/node/readertable"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// operator is the ConfigChannel with its controller, and the keys in git.
type operator struct {
	resource *v1.ConfigChannel
	status   v1.ConfigChannelStatus
	round    *decision.Round
	keys     string
	// written is the revision of the keys, and changedAt when the operator saw them.
	written   uint64
	changedAt time.Time
	nextPass  int
	// lostStable is the release that was stable before a restore.
	lostStable string
}

func stepNames(steps []config.Step) (names []string) {
	for _, step := range steps {
		names = append(names, step.String())
	}
	return names
}

func (w *world) setUpOperator(p config.ChannelPolicy) {
	w.resource = &v1.ConfigChannel{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "live"}, Spec: v1.ConfigChannelSpec{
		Prefix: p.Prefix, Steps: stepNames(p.Steps), Bake: &metav1.Duration{Duration: p.Bake}, Timeout: &metav1.Duration{Duration: p.Timeout},
	}}
	for _, name := range p.Checks {
		w.resource.Spec.Checks = append(w.resource.Spec.Checks, v1.ChannelCheck{Name: name})
	}
}

func (w *world) commit(keys string) {
	w.revision++
	w.keys, w.written, w.changedAt, w.nextPass = keys, w.revision, w.time(), w.now
}

// observe returns what the controller reads from the store.
func (w *world) observe() *decision.Observed {
	c, r := w.channel, &w.channel.Rollout
	o := &decision.Observed{
		Resource: w.resource, Status: w.status, ClusterID: w.clusterID, Level: int64(w.level), Round: w.round,
		Keys:    decision.Keys{Revision: w.revision, Newest: w.written, Count: 1, Digest: w.keys, Changed: w.changedAt},
		Matches: r.Release.Name == w.keys, MatchesStable: c.Stable.Name == w.keys, Now: w.time(), Quiet: 10 * time.Second, HasPrometheus: true,
	}
	o.Channel = &client.Channel{Name: c.Name, Stable: c.Stable.Name, Previous: c.Previous.Name, Held: c.Held, Policy: client.ChannelPolicy{
		Prefix: c.Policy.Prefix, Steps: stepNames(c.Policy.Steps), Checks: c.Policy.Checks,
		BakeMillis: new(c.Policy.Bake.Milliseconds()), TimeoutMillis: new(c.Policy.Timeout.Milliseconds()),
	}}
	o.Channel.Rollout = &client.Rollout{
		ID: r.Start, State: client.RolloutState(r.State.String()), Release: r.Release.Name, ReleaseRevision: 1, By: r.Starter, Reason: r.Reason,
		Started: time.UnixMilli(int64(r.StartMillis)), Step: int(r.Step), Halted: c.Fleet.Halted,
		Progress: &client.RolloutProgress{Waiting: w.progress.Waiting, BakeLeftMillis: w.progress.BakeLeftMillis, Readers: w.progress.Readers},
	}
	page := w.table.List(&readertable.Query{Namespace: "pay", Channel: "live", Stable: c.StableSince, Limit: 1}, w.time())
	o.Readers.Complete = page.Incomplete == ""
	for _, d := range page.Documents {
		o.Readers.Documents = append(o.Readers.Documents, client.DocumentReaders{Name: d.Request.Name(), Readers: d.Readers, Working: d.Working, Failing: d.Failing})
	}
	return o
}

func (w *world) runOperator() {
	if w.now < w.nextPass || w.now < w.downUntil {
		return
	}
	for range decision.MaxActions {
		n := decision.Decide(w.observe())
		w.status, w.nextPass = n.Status, w.now+10
		if len(w.resource.Spec.Checks) > 0 {
			w.nextPass = w.now + seconds(n.Wait)
			w.runChecks(&n)
		}
		if n.Action == decision.None {
			w.status.Conditions = []metav1.Condition{{Type: v1.ConditionReady, Reason: n.Why.Reason}}
			w.checkStatus(n.Why.Reason)
			return
		}
		w.log("operator: action %d %s", n.Action, n.Reason)
		w.act(&n)
	}
}

func (w *world) act(n *decision.Next) {
	c := w.channel
	switch n.Action {
	case decision.SetPolicy:
		policy := c.Policy
		policy.Steps = nil
		for _, name := range n.Policy.Steps {
			step, _ := config.ParseStep(name) // The simulator wrote it.
			policy.Steps = append(policy.Steps, step)
		}
		next, err := rollout.SetPolicy(c, policy, w.level)
		if err != nil {
			w.fail("the operator set a policy that the store refuses: %v", err)
			return
		}
		w.status.ClusterID = w.clusterID
		if next != c {
			w.write(next, "")
		}
	case decision.Start, decision.StartNow:
		w.start("configchannel:pay/live", n.Action == decision.StartNow)
	case decision.Promote:
		w.write(rollout.Complete(c, "it was promoted on request"), "")
	case decision.Withdraw:
		w.write(rollout.Withdraw(c, n.Reason, config.WithdrawalCause(n.Cause)), "")
	case decision.FailCheck:
		w.write(rollout.Fail(c, n.Reason, config.WithdrawalCause(n.Cause)), "")
		w.checkEnd()
	case decision.Hold:
		w.write(rollout.Hold(c, n.Reason), "")
		w.at(w.now+60, "a person ends the hold", func() { w.start("admin", true) })
	default:
		w.fail("the operator took the unexpected action %d", n.Action)
	}
}

// runChecks is Prometheus: a query fails for the pods that answer with errors.
func (w *world) runChecks(n *decision.Next) {
	for _, check := range n.Passed {
		w.passes[check] = rollout.Pass{Step: uint64(w.round.Step), At: w.time()}
		w.round.Posted = true
	}
	if n.Query == nil {
		return
	}
	var answer decision.Answer
	for _, a := range w.apps {
		for _, p := range a.pods {
			if p.fault().kind == answersErrors && slices.Contains(n.Query.Readers, p.name) {
				answer.Failing = append(answer.Failing, p.name)
			}
		}
	}
	n.Query.Finish([]decision.Answer{answer}, w.round)
	w.round, w.nextPass = n.Query, w.now+1
}
