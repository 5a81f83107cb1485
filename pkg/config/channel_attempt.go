package config

import "slices"

// RetryLevel is the feature level that adds Channel.Attempt and RolloutDocument.Awaited.
const RetryLevel = 7

// WithdrawalCause says what a withdrawal shows about the change. The words are stored.
type WithdrawalCause string

// The causes of a withdrawal. Below RetryLevel, it has none.
const (
	// CauseNeverWorked means that a trial pod failed before it had worked.
	CauseNeverWorked WithdrawalCause = "never-worked"
	// CauseInconclusive means that the failure may have nothing to do with the change.
	CauseInconclusive WithdrawalCause = "inconclusive"
	// CauseEvidence is any other failure of a reader or check.
	CauseEvidence WithdrawalCause = "evidence"
	// CausePerson means that somebody took the change back.
	CausePerson WithdrawalCause = "person"
)

// AllowsRetry reports whether a release that was withdrawn with the cause may be tried again.
func (c WithdrawalCause) AllowsRetry() bool {
	return c == CauseNeverWorked || c == CauseInconclusive || c == CauseEvidence
}

// Valid reports whether the cause is empty or known.
func (c WithdrawalCause) Valid() bool { return c == "" || c == CausePerson || c.AllowsRetry() }

// RetryKind says why a withdrawn release is tried again. The words are stored.
type RetryKind string

const (
	// RetryScheduled follows a withdrawal after a pause.
	RetryScheduled RetryKind = "scheduled"
	// RetryOutage means that readers fail on the stable release.
	RetryOutage RetryKind = "outage"
)

// Valid reports whether the kind is empty or known.
func (k RetryKind) Valid() bool { return k == "" || k == RetryScheduled || k == RetryOutage }

// Attempt relates a rollout to those before and after it.
type Attempt struct {
	// Retry is set if the rollout tries a withdrawn release again. ScheduledRetries counts the
	// release's retries of the kind RetryScheduled, including this one.
	Retry            RetryKind
	ScheduledRetries uint64
	// Accepted is set once a reader has worked on the candidate of a retry.
	Accepted bool
	// Reverts is set if the candidate has the values of the previous release, and gets short bakes.
	Reverts bool
	// Shared is set while an export's workloads have the candidate, and no update is blocked.
	Shared bool
	// Cause is that of the rollout's withdrawal or halt.
	Cause WithdrawalCause
	// Failed is the last document whose reader stopped the release. A retry inherits it.
	Failed FailedDocument
}

// FailedDocument names a RolloutDocument. The zero value is none.
type FailedDocument struct {
	ID   uint64
	Name string
	// InTrial is set if a trial pod failed.
	InTrial bool
}

// level returns the feature level that a record needs. A nil channel is a removal.
func (c *Channel) level() uint64 {
	isAwaited := func(d RolloutDocument) bool { return d.Awaited }
	switch {
	case c == nil:
		return ChannelLevel
	case len(c.Policy.Layers) > 0:
		return LayersLevel
	case c.Attempt != Attempt{}, slices.ContainsFunc(c.Fleet.Documents, isAwaited):
		return RetryLevel
	case c.Held != "", c.StableThrough != 0, !c.Fleet.Equal(&Fleet{}):
		return FleetLevel
	}
	return ChannelLevel
}

func (a *Attempt) flags() []*bool {
	return []*bool{&a.Accepted, &a.Reverts, &a.Shared, &a.Failed.InTrial}
}

// appendAttempt appends the fields of RetryLevel. Without any, the bytes are those of a lower level.
func appendAttempt(out []byte, c *Channel) []byte {
	if c.level() < RetryLevel {
		return out
	}
	a := &c.Attempt
	out = appendText(out, string(a.Retry))
	out = appendText(out, string(a.Cause))
	out = appendText(out, a.Failed.Name)
	return appendNumbers(out, a.Failed.ID, a.ScheduledRetries, packFlags(a.flags()...))
}

// attempt reads what appendAttempt wrote, and checks its limits.
func (in *channelReader) attempt(a *Attempt) error {
	if len(in.rest) == 0 {
		return nil
	}
	a.Retry = RetryKind(in.text())
	a.Cause = WithdrawalCause(in.text())
	a.Failed.Name = in.text()
	a.Failed.ID = in.number()
	a.ScheduledRetries = in.number()
	unpackFlags(in.number(), a.flags()...)
	if !a.Retry.Valid() || !a.Cause.Valid() || len(a.Failed.Name) > MaxDocumentNameBytes {
		return invalid("channel", "a rollout can't have the retry %.20q, the cause %.20q and the failed document %.80q", a.Retry, a.Cause, a.Failed.Name)
	}
	return nil
}
