package rollout

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// MaxCompared is the number of a channel's requests whose documents the leader compares.
const MaxCompared = 64

// Effect is what the candidate does to the document of one request.
type Effect uint8

const (
	// Uncompared requests count as changed.
	Uncompared Effect = iota
	// Unchanged means that both releases give the same bytes, or that neither renders.
	Unchanged
	// Changed means that the candidate gives other bytes.
	Changed
	// Broken means that only the stable release renders.
	Broken
)

// Requests returns the requests of most rows, at most MaxCompared.
func (r *Readers) Requests() []*Request {
	uses := map[*Request]int{}
	for i := range r.Rows {
		uses[r.Rows[i].Request]++
	}
	list := slices.SortedFunc(maps.Keys(uses), func(a, b *Request) int {
		return cmp.Or(uses[b]-uses[a], cmp.Compare(a.Layers, b.Layers), cmp.Compare(a.Keys, b.Keys), cmp.Compare(a.Format, b.Format))
	})
	return list[:min(len(list), MaxCompared)]
}

// standing is what a reader means for a rollout. A reader with several rows has the highest.
type standing uint8

const (
	// absent readers left before the step began.
	absent standing = iota
	// mute readers were silent before the step began, and never had the candidate.
	mute
	// left readers left during the step.
	left
	accepted
	// pending readers report, but haven't accepted the candidate.
	pending
	failed
)

// reader sums up the rows of one name whose documents the candidate changes.
type reader struct {
	// row has the reader's standing. Among several, it is the one with the oldest report.
	row      *Row
	standing standing
	selected bool
	// changed is set if a comparison showed the change.
	changed bool
}

func (r *reader) live() bool { return r.standing == accepted || r.standing == pending }

// evidence is what the rows say about a rollout.
type evidence struct {
	readers []reader
	// unchanged counts the live rows whose documents stay the same.
	unchanged int
	// broken is a live row whose document doesn't render, or nil.
	broken *Row
}

// reportDelay is how much later than its true time a report may seem to the leader.
const reportDelay = time.Second

func gather(in *Input, stepSince time.Time) evidence {
	e := evidence{readers: make([]reader, 0, len(in.Readers.Rows))}
	rollout, rows := &in.Channel.Rollout, in.Readers.Rows
	// places finds a name's reader. Rows with one request and one identity have distinct names, and need none.
	var places map[string]int
	if slices.ContainsFunc(rows, func(row Row) bool { return row.Request != rows[0].Request || row.Identity != rows[0].Identity }) {
		places = make(map[string]int, len(rows))
	}
	for i := range in.Readers.Rows {
		row := &in.Readers.Rows[i]
		effect, live := in.Effects[row.Request], row.State != Leaving && !in.silent(row)
		if effect == Broken && live {
			e.broken = row
		}
		if effect == Unchanged {
			if live {
				e.unchanged++
			}
			continue
		}
		at, known := places[row.Name]
		if !known {
			if at = len(e.readers); places != nil {
				places[row.Name] = at
			}
			// The cut only grows, so only a replaced first reader loses the candidate. This saves most hashes.
			selected := row.Rollout == rollout.Start && rollout.Replaced == 0 || rollout.Selects(row.Name)
			e.readers = append(e.readers, reader{selected: selected, row: row})
		}
		r := &e.readers[at]
		if s := in.standing(row, r.selected, stepSince); s > r.standing || s == r.standing && row.Seen.Before(r.row.Seen) {
			r.standing, r.row = s, row
		}
		r.changed = r.changed || effect == Changed && live
	}
	return e
}

func (in *Input) silent(row *Row) bool { return in.Now.Sub(row.Seen) > in.Channel.Policy.Silence }

func (in *Input) standing(row *Row, selected bool, stepSince time.Time) standing {
	start := in.Channel.Rollout.Start
	switch {
	case row.Failed == start:
		return failed
	case row.State == Leaving && stepSince.Sub(row.Seen) > reportDelay:
		return absent
	case row.State == Leaving:
		return left
	case !in.silent(row) && row.State == Accepted && row.Rollout == start:
		return accepted
	case !in.silent(row):
		return pending
	case row.Rollout == start || selected && stepSince.Sub(row.Seen) <= in.Channel.Policy.Silence:
		// The candidate may have killed the reader before it could report.
		return failed
	}
	return mute
}

// tally counts the readers of a step.
type tally struct {
	accepted, pending, failed, left int
	// firstFailed and firstPending are examples, or nil.
	firstFailed, firstPending *Row
}

// count counts the selected readers. An acceptance before notBefore counts as pending.
func (e *evidence) count(notBefore time.Time) (t tally) {
	for i := range e.readers {
		switch r := &e.readers[i]; {
		case r.standing == failed:
			t.failed, t.firstFailed = t.failed+1, cmp.Or(t.firstFailed, r.row)
		case !r.selected:
		case r.standing == left:
			t.left++
		case r.standing == accepted && !r.row.Seen.Before(notBefore):
			t.accepted++
		case r.live():
			t.pending, t.firstPending = t.pending+1, cmp.Or(t.firstPending, r.row)
		}
	}
	return t
}

// chooseFirst returns the reader that should try the candidate, or "". It prefers one whose
// document is known to change, then one that accepts the stable release, then the newest report.
func (e *evidence) chooseFirst() string {
	var best *reader
	rank := func(r *reader) (n int) {
		if r.changed {
			n = 2
		}
		if r.row.State == Accepted {
			n++
		}
		return n
	}
	for i := range e.readers {
		if r := &e.readers[i]; r.live() && (best == nil || cmp.Or(rank(r)-rank(best), r.row.Seen.Compare(best.row.Seen)) > 0) {
			best = r
		}
	}
	if best == nil {
		return ""
	}
	return best.row.Name
}
