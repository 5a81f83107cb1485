package rollout

import "strings"

// Some silence is no evidence. The operator speaks for exports and for a ConfigChannel's checks,
// and the candidate can't have stopped the operator. A new leader can't know why a document has
// no readers. Such silence holds the step, and its bake starts again afterwards.

// operatorSubject begins the subject under which the operator acts for a ConfigChannel.
const operatorSubject = "configchannel:"

// awaitedVoice says whose silence holds the step, or returns "".
func (d *decider) awaitedVoice() string {
	if d.all.silentExport != nil {
		return d.all.silentExport.name() + " to report again; see whether the operator runs"
	}
	if doc := d.unheardDocument(); doc != nil {
		return doc.awaitedReader()
	}
	if check := d.silentCheck(); check != "" && d.operatorRunsChecks() {
		return checkToPass(check) + "; see whether the operator and its Prometheus run"
	}
	return ""
}

// unheardDocument returns a document whose readers have all gone without a word, or nil.
func (d *decider) unheardDocument() *document {
	for _, doc := range d.documents {
		if doc.isUnheard() {
			return doc
		}
	}
	return nil
}

// silentCheck returns a check that nobody has run for the policy's silence, or "".
func (d *decider) silentCheck() string {
	for _, check := range d.policy.Checks {
		pass := d.in.Passes[check]
		lastSign := max(d.timers.checksSince, d.clock(pass.At), d.clock(pass.Pending))
		if d.now-lastSign > d.policy.Silence {
			return check
		}
	}
	return ""
}

func (d *decider) operatorRunsChecks() bool {
	return strings.HasPrefix(d.rollout.Starter, operatorSubject)
}

// checksCanTimeOut reports whether a check without a result withdraws the candidate. That is no
// reason to return to a broken stable release.
func (d *decider) checksCanTimeOut() bool { return !d.operatorRunsChecks() && !d.stableIsBroken() }
