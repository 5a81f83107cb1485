package rollout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config"
)

// beginRollout begins the first step, or completes a rollout that needs none.
func (d *decider) beginRollout() *config.Channel {
	switch {
	case d.all.triable > 0:
		return d.beginStep(1)
	case d.all.nobodyAllowsTrial():
		return d.beginLastStep()
	case d.anyReader((*reader).isMissing):
		return d.wait("a silent reader whose document would change")
	case d.all.withoutReplicas > 0 && d.isRetry():
		return d.wait("a workload with replicas to try the candidate again; scale one up, or promote the rollout")
	case len(d.readers) > 0 && d.readers[0].hasNoReplicas() && !d.isSilent(&d.readers[0]):
		return d.wait("a reader whose document would change; " + d.readers[0].name() + " last reported no replicas")
	case len(d.readers) > 0: // It may be restarting, and would get the candidate untried.
		return d.wait("a reader whose document would change; " + d.readers[0].name() + " has left")
	case len(d.documents) > 0:
		return d.awaitRecordedDocument()
	case d.unaffected > 0:
		return Complete(d.channel, "it changes no reader's document")
	}
	return d.wait("a reader that reports")
}

// changesOnlyDeletedExports reports whether other readers remain, and the candidate changes none of
// them, as when a chart drops a ConfigMap with its export. A candidate that has failed still needs a reader.
func (d *decider) changesOnlyDeletedExports() bool {
	if len(d.documents) == 0 || d.unaffected == 0 || d.isRetry() {
		return false
	}
	needsReader := func(doc *document) bool { return !doc.isDeleted() || doc.Ended || doc.suspects > 0 }
	return !slices.ContainsFunc(d.documents, needsReader)
}

// awaitRecordedDocument waits for the readers that only an earlier leader saw. It gives up
// after dropAfter, if other readers show that reports arrive.
func (d *decider) awaitRecordedDocument() *config.Channel {
	name := d.documents[0].Name
	for _, doc := range d.documents {
		if doc.Ended || doc.Awaited {
			return d.wait(doc.awaitedReader())
		}
	}
	if d.unaffected == 0 || d.now-d.timers.stepSince < dropAfter {
		return d.wait("a reader of " + name)
	}
	return Complete(d.channel, fmt.Sprintf("it changes no remaining reader's document; dropped after %v without a working reader: %s", dropAfter, name))
}

// skipsToLastStep reports whether no reader can take the earlier steps any more. If the table
// lacks a document's readers, or they fail on both releases, they first get dropAfter to return.
func (d *decider) skipsToLastStep() bool {
	waitedEnough := d.now-d.timers.stepSince >= dropAfter
	lacksReaders := func(doc *document) bool { return doc.readers == 0 }
	switch {
	case inLastStep(d.channel):
		return false
	case d.all.nobodyAllowsTrial():
		return waitedEnough || !slices.ContainsFunc(d.documents, lacksReaders)
	}
	return waitedEnough && d.onlySickReadersAllowTrial()
}

// onlySickReadersAllowTrial reports whether an export without a trial waits for readers that can give no evidence.
func (d *decider) onlySickReadersAllowTrial() bool {
	mayGiveEvidence := func(r *reader) bool { return r.allowsTrial() && r.standing != excused }
	awaitsLastStep := func(r *reader) bool { return r.reports() && !r.allowsTrial() }
	endedOnCandidate := func(doc *document) bool { return doc.Ended }
	return d.anyReader(awaitsLastStep) && !d.anyReader(mayGiveEvidence) && !slices.ContainsFunc(d.documents, endedOnCandidate)
}

// nobodyHasReplicas reports whether the candidate changes only workloads that are scaled to zero.
func (d *decider) nobodyHasReplicas() bool {
	hasReplicas := func(doc *document) bool { return !doc.isScaledToZero() }
	return len(d.documents) > 0 && !slices.ContainsFunc(d.documents, hasReplicas)
}

// passStep ends a step whose bake has passed.
func (d *decider) passStep() *config.Channel {
	wholeBake := d.bake() == d.policy.Bake
	for _, doc := range d.documents {
		if doc.evidence().baked && wholeBake {
			doc.Passed = true
		}
	}
	step := int(d.rollout.Step)
	switch {
	case step == 1 && d.needsSecondHalf():
		d.fleet.Wide = true
		return d.beginStep(1)
	case step < len(d.channel.Steps()):
		return d.beginStep(step + 1)
	}
	reason := append([]string{"every step passed"}, d.reservations()...)
	return Complete(d.channel, strings.Join(reason, "; "))
}

// hasTwoHalves reports whether the first step is "1", and may try each document after its one reader.
// The record calls that second half Wide.
func (d *decider) hasTwoHalves() bool {
	return d.can.tryEachDocument && d.channel.Steps()[0] == config.StepOne
}

// needsSecondHalf reports whether the first half of step "1" has left a document or an export untried.
func (d *decider) needsSecondHalf() bool {
	if !d.hasTwoHalves() || d.fleet.Wide {
		return false
	}
	onlyStep := len(d.channel.Steps()) == 1
	if onlyStep && d.bake() < d.policy.Bake {
		return true // A revert still needs its whole bake.
	}
	secondHalf := sharedDocuments
	if onlyStep {
		secondHalf = everyDocument
	}
	isDue := func(doc *document) bool { return doc.phase(secondHalf) == due && !doc.evidence().baked }
	exportAwaitsIt := func(r *reader) bool {
		lacksTrial := !r.selected && r.allowsTrial()
		// An export updates its workloads in the last step, which is then the second half.
		return r.isExport() && r.reports() && (lacksTrial || onlyStep)
	}
	return slices.ContainsFunc(d.documents, isDue) || d.anyReader(exportAwaitsIt)
}

// beginLastStep skips the earlier steps. If "1" is the only step, the last is its second half.
func (d *decider) beginLastStep() *config.Channel {
	last := len(d.channel.Steps())
	if last == 1 && d.hasTwoHalves() {
		d.fleet.Wide = true
	}
	return d.beginStep(last)
}

// beginStep selects the readers of a step, which counts from 1.
func (d *decider) beginStep(step int) *config.Channel {
	d.rollout.Step = uint64(step)
	// A document that gets its second reader only after step 1 must still be tried.
	laterStepOfSeveral := step > 1 && len(d.documents) > 1
	if d.hasTwoHalves() && (laterStepOfSeveral || d.all.nobodyAllowsTrial()) {
		d.fleet.Wide = true
	}
	d.rollout.Cut = d.cutFor(int(d.channel.Steps()[step-1]))
	d.timers.stepSince = d.now

	// The new selection shows which triers are missing.
	d.saveDocuments()
	d.observe()
	d.judge()
	named := d.nameTriers()
	for _, doc := range d.documents {
		d.updateAwaited(doc)
	}
	d.rollout.Expected = uint64(named + d.all.trying + d.all.rescued)
	return d.finishRecord()
}

// cutFor returns the Rollout.Cut that gives the candidate to a percentage of the readers,
// rounded up. Triers count towards it, and no reader loses the candidate. Step "1" is 0 %.
func (d *decider) cutFor(percent int) uint64 {
	if percent == 100 {
		return config.CutAll
	}
	var hashes []uint64
	selectedByName := 0
	for i := range d.readers {
		r := &d.readers[i]
		leftToRescue := r.stable == fails && d.can.rescue
		switch {
		case !r.reports(), !r.allowsTrial(), leftToRescue:
		case r.selected && r.hash >= d.rollout.Cut:
			selectedByName++
		default:
			hashes = append(hashes, r.hash)
		}
	}
	slices.Sort(hashes)
	hashes = slices.Compact(hashes)
	share := ((len(hashes)+selectedByName)*percent + 99) / 100
	selectedByHash := share - selectedByName
	if selectedByHash <= 0 {
		return d.rollout.Cut
	}
	return max(d.rollout.Cut, hashes[selectedByHash-1]+1)
}
