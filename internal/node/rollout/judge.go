package rollout

// standing is what a reader means for a rollout.
type standing uint8

const (
	// untried readers have given no verdict on the candidate, and don't fail on the stable release.
	untried standing = iota
	// accepted readers work on the candidate. They are its evidence.
	accepted
	// blamed readers work on the stable release and failed on the candidate. They count against it.
	blamed
	// suspect readers failed on the candidate, and must show how they do on the stable release.
	suspect
	// needsRescue readers fail on the stable release, and have given no verdict on the candidate.
	needsRescue
	// rescued readers fail on the stable release and work on the candidate. They need it.
	rescued
	// excused readers failed on both releases. They are no evidence.
	excused

	// left readers have gone in good order.
	left
	// silent readers have gone without a word, and nothing ties that to the candidate.
	silent
	// lost readers are suspects that never came back.
	lost
)

// standings is the judge's table: by the health on the stable release, then on the candidate.
var standings = [3][3]standing{
	works:   {unknown: untried, works: accepted, fails: blamed},
	unknown: {unknown: untried, works: accepted, fails: suspect},
	fails:   {unknown: needsRescue, works: rescued, fails: excused},
}

// judge gives each reader its standing, and counts the standings of each document and of all.
func (d *decider) judge() {
	d.all = tally{}
	for i := range d.readers {
		r := &d.readers[i]
		r.standing = d.standingOf(r)
		d.count(r, &d.all)
		d.count(r, &r.document.tally)
	}
	d.forgetUnreadDocuments()
}

// standingOf looks a reader up in the table, and applies its presence.
func (d *decider) standingOf(r *reader) standing {
	byHealth := standings[r.baseline][r.candidate]
	switch {
	case byHealth == blamed:
		return blamed // Evidence stays when its reader goes.
	case byHealth == suspect && !d.can.spare:
		return blamed // It can't be given the stable release to show more.
	case r.presence == departed:
		return left
	case r.presence != vanished:
		return byHealth
	case byHealth == suspect && r.failed():
		return lost
	case byHealth == excused && r.stable != fails:
		return excused // It failed on both once, and has no back-off on the stable release that could run out.
	}
	return silent
}

// isAway reports whether the reader stands outside the judge's table.
func (r *reader) isAway() bool {
	return r.standing == left || r.isMissing()
}

// isMissing reports whether the reader has gone without a word.
func (r *reader) isMissing() bool {
	return r.standing == silent || r.standing == lost
}

// acceptsCandidate reports whether the reader works on the candidate.
func (r *reader) acceptsCandidate() bool {
	return r.standing == accepted || r.standing == rescued
}

// isPending reports whether the reader is selected, and has given no verdict on the candidate.
func (r *reader) isPending() bool {
	return r.selected && (r.standing == untried || r.standing == needsRescue)
}

// isAvailable reports whether the leader can name the reader to try the candidate.
func (r *reader) isAvailable() bool {
	return r.standing == untried && !r.selected && r.allowsTrial()
}

// isFailing reports whether the reader fails on the stable release, and is there or may return.
func (r *reader) isFailing() bool {
	return r.stable == fails && !r.isAway()
}
