package rollout

// A rollout moves readers from the stable release to a new one, the candidate. A failure on the candidate counts
// against it only if the reader works on the stable release, so a reader's class combines its health on both.

// readerClass says whether a reader counts for the candidate, against it, or not at all.
type readerClass uint8

const (
	// untried readers have given no verdict on the candidate, and don't fail on the stable release.
	untried readerClass = iota
	// accepted readers work on the candidate, and count for it.
	accepted
	// regressed readers worked on the stable release and failed on the candidate. They count against it.
	regressed
	// suspect readers failed on the candidate, and their health on the stable release is unknown. They get the
	// stable release next, to show whether the candidate was the cause.
	suspect
	// needsRescue readers fail on the stable release, and have given no verdict on the candidate.
	needsRescue
	// rescued readers fail on the stable release and work on the candidate, so a withdrawal would break them.
	rescued
	// failedOnBoth readers failed on both releases, and count neither for nor against the candidate.
	failedOnBoth

	// left readers have shut down gracefully.
	left
	// silent readers have stopped reporting, and nothing ties that to the candidate.
	silent
	// lost readers are suspects that never came back.
	lost
)

// classByHealth is indexed by a reader's health on the stable release, and then by its health on the candidate.
var classByHealth = [3][3]readerClass{
	works:   {unknown: untried, works: accepted, fails: regressed},
	unknown: {unknown: untried, works: accepted, fails: suspect},
	fails:   {unknown: needsRescue, works: rescued, fails: failedOnBoth},
}

// classify gives each reader its class, and counts the classes for each reader group and in total.
func (d *decider) classify() {
	d.all = tally{}
	for i := range d.readers {
		r := &d.readers[i]
		r.class = d.classOf(r)
		d.count(r, &d.all)
		d.count(r, &r.group.tally)
	}
	d.removeUnusedGroups()
}

// classOf returns a reader's class: its entry in classByHealth, adjusted if the reader is no longer present.
func (d *decider) classOf(r *reader) readerClass {
	byHealth := classByHealth[r.referenceHealth][r.candidate]
	switch {
	case byHealth == regressed:
		return regressed // The failure still counts after the reader is gone.
	case byHealth == suspect && !d.can.pinToStable:
		return regressed // This feature level can't test the reader on the stable release.
	case r.presence == departed:
		return left
	case r.presence != vanished:
		return byHealth
	case byHealth == suspect && r.failed():
		return lost
	case byHealth == failedOnBoth && r.stable != fails:
		// The reader failed on both releases earlier, but isn't failing on the stable release now. Its silence
		// therefore isn't an expired crash back-off on that release, and it keeps its class.
		return failedOnBoth
	}
	return silent
}

// isAway reports whether the reader's class is left, silent or lost.
func (r *reader) isAway() bool {
	return r.class == left || r.isMissing()
}

// isMissing reports whether the reader's class is silent or lost: it stopped reporting without notice.
func (r *reader) isMissing() bool {
	return r.class == silent || r.class == lost
}

// acceptsCandidate reports whether the reader works on the candidate.
func (r *reader) acceptsCandidate() bool {
	return r.class == accepted || r.class == rescued
}

// isPending reports whether the reader is selected, and has given no verdict on the candidate.
func (r *reader) isPending() bool {
	return r.selected && (r.class == untried || r.class == needsRescue)
}

// isAvailable reports whether the leader can pick the reader as a canary.
func (r *reader) isAvailable() bool {
	return r.class == untried && !r.selected && r.allowsTrial()
}

// isFailing reports whether the reader fails on the stable release, and is present or may return.
func (r *reader) isFailing() bool {
	return r.stable == fails && !r.isAway()
}
