package trial

import (
	"errors"
	"fmt"
	"slices"
)

// CheckInvariants returns an error if the plan that Decide made from in breaks a rule that every plan keeps. The fleet
// simulator, the table tests and the model tests of package configexport call it after each decision.
func CheckInvariants(in *Input, plan *Plan) error {
	first := decode(&plan.Exports[0].Status)
	for i := range plan.Exports {
		before := decode(&in.Exports[i].Status)
		next := decode(&plan.Exports[i].Status)
		isChanged := plan.Exports[i].Changed
		hasRecordedUpdate := before.phase.sharesCandidate() && before.candidate.id == next.candidate.id
		err := next.check()
		switch {
		case next.phase != first.phase || next.candidate.id != first.candidate.id:
			err = errors.New("the exports of the group disagree on the phase or the candidate")
		case plan.ShareCandidate && isChanged && !hasRecordedUpdate:
			err = errors.New("the candidate is shared before the stored status records the update")
		case next.phase.sharesCandidate() && isChanged && !next.podsMayRunCandidate():
			err = errors.New("the status of an update lacks the time from which to roll back")
		case next.phase == phaseUpdated && !plan.ShareCandidate:
			err = errors.New("the update is complete, but the candidate isn't shared")
		case len(plan.Trials) > 0 && !next.hasAttempt():
			err = errors.New("a trial runs outside an attempt")
		}
		if err != nil {
			return fmt.Errorf("export %s, from phase %q to %q: %w", in.Exports[i].Name, before.phase, next.phase, err)
		}
	}
	return nil
}

func (s *groupState) hasAttempt() bool { return s.phase == phaseTrial || s.phase.sharesCandidate() }

// check returns an error if a part of the state doesn't fit its phase.
func (r *record) check() error {
	hasEvidence := len(r.attempt.histories)+len(r.attempt.origins)+len(r.attempt.inconclusive) > 0 || r.update != update{}
	switch {
	case !slices.Contains([]phase{phaseIdle, phaseTrial, phaseUpdating, phaseUpdated, phaseRejected}, r.phase):
		return errors.New("the phase is unknown")
	case r.candidate.id == 0 && (r.phase != phaseIdle || r.digest != ""):
		return errors.New("there is a phase or a digest, but no candidate")
	case hasEvidence && !r.hasAttempt():
		return errors.New("evidence has outlasted its attempt")
	case r.phase == phaseRejected && !r.rejection.failure.exists():
		return errors.New("the rejection names no failure")
	case r.phase != phaseRejected && r.rejection != rejection{}:
		return errors.New("a rejection has outlasted its phase")
	case r.update.failures > maxSurvivedFailures:
		return errors.New("the update has survived too many failures")
	case r.phase == phaseUpdated && r.update.progress != nil:
		return errors.New("a complete update still has a stall timer")
	case r.phase.sharesCandidate() && (r.failedPod != keptPod{} || !r.candidate.returnedAt.IsZero()):
		return errors.New("the update keeps a failed pod or a rollback of an earlier attempt")
	case r.own != nil && r.own.RejectedTime != nil && r.own.AcceptedTime != nil:
		return errors.New("the own trial is both rejected and in its last bake")
	}
	return nil
}
