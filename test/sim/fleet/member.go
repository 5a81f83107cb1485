package fleet

import (
	"cmp"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file simulates how a member (a store node) serves a reader's long poll. The request carries the reader's
// verdict, such as "v1 works", which the member reports to the leader. The real rollout.Choose then picks the
// response: the stable release, or the candidate that is being rolled out.

// poll is a reader's open long poll.
type poll struct {
	report readertable.Report
	choice rollout.Choice
	// revision is the channel's revision when the choice was last computed.
	revision uint64
	// ends is the time of the reader's next request.
	ends    int
	verdict client.Verdict
}

// isAssignedCandidate reports whether the member chose a rollout's candidate for the reader's last request.
func (p *poll) isAssignedCandidate() bool { return p.choice.Rollout != 0 }

// serveRequest simulates a member that handles a reader's request. It chooses the release, sends the reader's
// verdict to the leader, and opens the poll p.
func (w *world) serveRequest(s *source, name string, p *poll, v client.Verdict) client.Document {
	p.verdict = v
	p.report = newReport(s, name, v)
	p.choice = rollout.Choose(w.channel, &p.report)
	p.revision = w.channel.Revision
	timeout := seconds(min(p.choice.MaxWait, readertable.MaxPoll))
	jitter := w.random.IntN(3)
	p.ends = w.now + timeout - jitter
	d := w.document(s, p.choice)
	// Annotate adds the choice to the report. It discards a verdict that is about an outdated document.
	verdictIsCurrent := d.ETag == v.ETag
	w.send(p.choice.Annotate(p.report, verdictIsCurrent, w.revision))
	return d
}

// newReport converts the verdict of the named reader to the form in which the leader gets it.
func newReport(s *source, name string, v client.Verdict) readertable.Report {
	f := v.Facts
	return readertable.Report{
		Name:    name,
		Request: s.request,
		State:   readertable.State(cmp.Or(v.State, client.ReaderApplying)),
		Reason:  string(v.Reason),
		// A reader without a document has just started.
		Started: v.ETag == "" && v.State == client.ReaderApplying,
		Facts: readertable.Facts{
			Kind: string(f.Kind), Stable: string(f.Stable), Waiting: string(f.Waiting), Pods: f.Pods,
			Exited: f.Exited, Unverified: f.Unverified, NoTrial: f.NoTrial, Trial: f.Trial,
			Cause: string(f.Cause), Group: f.Group, Update: string(f.Update), NoReplicas: f.NoReplicas,
		},
	}
}

// document returns the response to a reader of s for a choice of release. It also fails the run if a restore
// takes the reader back to the old version after the new one had become stable.
func (w *world) document(s *source, choice rollout.Choice) client.Document {
	policy := &w.channel.Policy
	chosen := s.versionIn(versionNamed(choice.Release))
	d := client.Document{ETag: chosen.String(), Release: choice.Release}
	// choice.Rollout is 0 for the stable release. A document that the rollout doesn't change isn't a candidate
	// either.
	d.Candidate = choice.Rollout != 0 && chosen != s.versionIn(w.stable())
	d.Channel = client.ChannelAdvice{
		Level:            config.FeatureLevel,
		Bake:             policy.Bake,
		Timeout:          policy.Timeout,
		Silence:          policy.Silence,
		TolerancePercent: int(policy.TolerancePercent),
	}
	if d.Candidate {
		d.Channel.Last = choice.Last
		d.Channel.Rescue = choice.Rescue
		d.Channel.Revert = choice.Revert
		d.Channel.NeedsTrial = choice.NeedsTrial
	}
	if w.channel.Rollout.State == config.RolloutRunning {
		d.Channel.Rollout = w.channel.Rollout.Start
	}
	changeWasStableBeforeRestore := w.restored && w.lostStable == newVersion
	lacksChange := s.changed && chosen == oldVersion
	if changeWasStableBeforeRestore && lacksChange {
		w.fail("no harm: after the restore, %s got values older than the lost stable release", s.request.Name())
	}
	return d
}

// changedDuringPoll reports whether the channel has changed during an open poll.
func (w *world) changedDuringPoll(p *poll) bool {
	return p.revision != w.channel.Revision && w.now < p.ends
}

// wake chooses the release for an open poll again. If the choice has changed, it ends the poll and returns the
// response.
func (w *world) wake(s *source, p *poll) (d client.Document, ended bool) {
	choice := rollout.Choose(w.channel, &p.report)
	p.revision = w.channel.Revision
	if choice == p.choice {
		return d, false
	}
	d = w.document(s, choice)
	p.ends = 0
	// Tell the leader that the reader was sent the candidate, in case it dies before its next report.
	getsNewCandidate := choice.Rollout != 0 && d.ETag != p.verdict.ETag
	if getsNewCandidate && p.report.State != readertable.Leaving {
		// false and 0 say that the reader doesn't have this document yet.
		sent := choice.Annotate(p.report, false, 0)
		sent.Sent = true
		w.send(sent)
	}
	return d, true
}
