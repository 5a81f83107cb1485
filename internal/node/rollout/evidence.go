package rollout

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// MaxCompared is the number of a channel's requests whose documents the leader compares.
	MaxCompared = config.MaxRolloutDocuments - 1
	// maxBackOff is how long a crashed reader may stay away. The kubelet waits up to 5 minutes.
	maxBackOff = 6 * time.Minute
	// earlyExit is how soon after its acceptance a program's exit still counts as caused by the candidate.
	earlyExit = 10 * time.Second
)

// Effect is what the candidate does to the document of one request.
type Effect uint8

const (
	// Uncompared requests count as changed.
	Uncompared Effect = iota
	// Unchanged means that both releases give the same bytes, or that neither renders.
	Unchanged
	// Changed means that the candidate gives other bytes.
	Changed
	// Broken means that only the stable release renders, or satisfies its schemas once merged.
	Broken
)

// Requests returns the requests of most rows, at most MaxCompared.
func (r *Readers) Requests() []*Request {
	uses := map[*Request]int{}
	for i := range r.Rows {
		uses[r.Rows[i].Request]++
	}
	list := slices.SortedFunc(maps.Keys(uses), func(a, b *Request) int { return cmp.Or(uses[b]-uses[a], a.compare(b)) })
	return list[:min(len(list), MaxCompared)]
}

func (r *Request) compare(other *Request) int {
	return cmp.Or(cmp.Compare(r.Layers, other.Layers), cmp.Compare(r.Keys, other.Keys), cmp.Compare(r.Format, other.Format))
}

// standing is what a reader means for a rollout.
type standing uint8

const (
	left standing = iota
	// mute readers are silent, and no member sent them the candidate.
	mute
	// idle readers report, and aren't selected.
	idle
	// pending readers are selected, and haven't accepted the candidate.
	pending
	accepted
	// excused readers failed on both releases.
	excused
	// suspect readers failed on the candidate, and may yet show that they work on the stable release.
	suspect
	// blamed readers count against the candidate.
	blamed
)

// The failures that no report names.
const (
	failureSilent  = "silent"
	failureTimeout = "timeout"
)

// reader is a row whose document the candidate changes.
type reader struct {
	*Row
	document *document
	hash     uint64
	// seen is Row.Seen on the table's clock.
	seen     time.Duration
	standing standing
	// live is set unless the reader has left or is silent. sent is set if it has the candidate.
	live, selected, sent bool
	// stable is its health on the stable release.
	stable health
}

func (r *reader) isExport() bool { return r.past.kind == kindExport }

// failing reports whether the reader fails on the stable release, and may still return.
func (r *reader) failing() bool { return r.stable == fails && r.standing > mute }

// document is an entry of the record with its readers.
type document struct {
	config.RolloutDocument
	group
	// recent is set if a reader reports, or did so lately.
	recent bool
	// vacated is set if an export left it for another request, and read if it has any other row.
	vacated, read bool
}

// evidence is what the rows say about a rollout.
type evidence struct {
	readers   []reader
	documents []*document
	all       group
	// unchanged counts the live rows whose documents stay the same.
	unchanged int
	// others counts the requests that have no entry of their own.
	others int
	// broken is a live reader whose document doesn't render, or nil.
	broken *reader
}

// gather judges every row.
func (d *decider) gather() {
	rows, triers, rescuers := d.Readers.Rows, map[uint64]bool{}, map[uint64]bool{}
	for _, entry := range d.fleet.Documents {
		d.documents = append(d.documents, &document{RolloutDocument: entry, recent: true})
		triers[entry.Trier], rescuers[entry.Rescuer] = true, true
	}
	d.readers = make([]reader, 0, len(rows))
	documents, exports := map[*Request]*document{}, d.Readers.presentExports()
	for i := range rows {
		row := &rows[i]
		r := reader{Row: row, seen: row.Seen.Sub(d.Readers.start), stable: row.past.healthOn(d.Channel.StableSince)}
		r.live, r.sent = row.State != Leaving && d.now-r.seen <= d.policy.Silence, row.Rollout == d.rollout.Start
		var known bool
		if r.document, known = documents[row.Request]; !known {
			r.document = d.documentOf(row.Request)
			documents[row.Request] = r.document
		}
		if r.document == nil {
			d.unchanged += count(r.live)
			continue
		} else if r.isExport() && row.State == Leaving && exports[row.Name+" "+row.Identity] {
			r.document.vacated = true
			continue
		}
		r.document.read, r.hash = true, d.rollout.Hash(row.Name)
		who := asker{row.Name, r.hash, row.past.traits, triers[r.hash], rescuers[r.hash], r.document.Rescued}
		r.selected = who.selected(d.Channel)
		r.standing = d.judge(&r)
		r.document.recent = r.document.recent || d.now-r.seen <= d.policy.Silence || r.failing()
		d.readers = append(d.readers, r)
	}
	for i := range d.readers {
		r := &d.readers[i]
		if d.broken == nil && r.live && d.Effects[r.Request] == Broken {
			d.broken = r
		}
		d.add(&d.all, r)
		d.add(&r.document.group, r)
	}
	d.documents = slices.DeleteFunc(d.documents, func(doc *document) bool { return !doc.recent || doc.vacated && !doc.read })
}

// presentExports returns the name and identity of each export that hasn't left.
func (r *Readers) presentExports() map[string]bool {
	exports := map[string]bool{}
	for i := range r.Rows {
		if row := &r.Rows[i]; row.past.kind == kindExport && row.State != Leaving {
			exports[row.Name+" "+row.Identity] = true
		}
	}
	return exports
}

// documentOf returns the entry for a request, or nil if its document doesn't change.
func (d *decider) documentOf(request *Request) *document {
	effect, id := d.Effects[request], request.id()
	find := func(id uint64) int {
		return slices.IndexFunc(d.documents, func(doc *document) bool { return doc.ID == id })
	}
	if effect == Unchanged {
		return nil
	} else if at := find(id); at >= 0 {
		return d.documents[at]
	}
	entry, other := config.RolloutDocument{ID: id, Name: request.Name()}, find(otherDocuments)
	if effect == Uncompared || len(d.documents)-count(other >= 0) >= MaxCompared {
		if d.others++; other >= 0 {
			return d.documents[other]
		}
		entry = config.RolloutDocument{ID: otherDocuments, Name: "other documents"}
	}
	d.documents = append(d.documents, &document{RolloutDocument: entry})
	return d.documents[len(d.documents)-1]
}

// failure returns how a reader failed on the candidate and when, or false.
func (d *decider) failure(r *reader) (how string, at time.Duration, failed bool) {
	p := &r.past
	// A reader that left after its failure, and now fails on the stable release, has another image.
	recovered := p.stableThen == fails && (r.stable == works || r.sent && p.accepts) || r.stable == fails && p.born > p.failedAt
	switch {
	case r.Failed == d.rollout.Start && p.failedAt >= d.timers.resumed && !recovered:
		return r.Failure, p.failedAt, true
	case r.State == Leaving || r.seen < d.timers.resumed:
	case !r.live && (r.sent || r.selected && !p.exact && d.timers.stepSince-r.seen <= d.policy.Silence):
		// The candidate may have killed the reader before it could report.
		return failureSilent, r.seen + d.policy.Silence, true
	case r.sent && r.State == Applying && p.waiting == 0 && d.now-p.since > d.policy.Timeout:
		return failureTimeout, p.since + d.policy.Timeout, true
	}
	return "", 0, false
}

// judge returns a reader's standing.
func (d *decider) judge(r *reader) standing {
	how, _, failed := d.failure(r)
	p, before := &r.past, r.stable
	if failed && how != failureSilent && how != failureTimeout {
		before = p.stableThen
	}
	spared := slices.Contains(d.fleet.Suspects, r.hash)
	switch {
	case failed && before == works && !spared:
		return blamed
	case r.State == Leaving && (!failed || d.Level >= config.FleetLevel):
		return left
	case r.stable == fails && d.now-r.seen > maxBackOff:
		return mute
	case failed && (before == fails || r.stable == fails):
		return excused
	case failed && d.Level < config.FleetLevel:
		return blamed
	case (failed || spared) && r.stable != fails:
		return d.judgeSuspect(r)
	case !r.live && r.stable != fails:
		return mute
	case !r.selected:
		return idle
	case r.live && r.sent && r.State == Accepted && !(p.trial && d.last):
		return accepted
	}
	return pending
}

// judgeSuspect judges a new reader that failed on the candidate, by how it does on the stable release.
func (d *decider) judgeSuspect(r *reader) standing {
	p := &r.past
	switch {
	case !r.live && d.now-r.seen > d.policy.Silence+min(d.policy.Timeout, ForgetAfter-maxBackOff):
		return mute // It never returned; see lost.
	case r.sent:
	case p.accepts && r.seen-p.acceptedAt >= min(rescueHold, d.policy.Bake):
		return blamed
	case r.live && r.State == Applying && d.now-p.since > d.policy.Timeout:
		return excused
	}
	return suspect
}

// exited reports whether the reader's program ended by itself as soon as it had the candidate.
func (r *reader) exited() bool {
	p := &r.past
	return r.State == Leaving && r.sent && p.exited && r.stable != fails && (!p.accepts || r.stable == works && p.since-p.acceptedAt < earlyExit)
}

func count(condition bool) int {
	if condition {
		return 1
	}
	return 0
}
