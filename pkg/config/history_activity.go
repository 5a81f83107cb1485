package config

// This file builds the activity log: who changed what and why, across namespaces. It walks backwards
// through the journal, the list of past revisions, and leaves out what the caller may not see.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/pkg/config/internal/channel"
	"github.com/conclave-dev/conclave/pkg/config/internal/machine"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

const (
	// MaxActivityKeys limits the changes that an ActiveRevision lists.
	MaxActivityKeys = 20
	// accessSteps is the cost of one permission check. A page's work is counted in steps: a revision or a
	// changed key costs one, and the page ends at timelineSteps.
	accessSteps = 4
)

// ActivityOptions selects a page of activity. Empty fields select everything.
type ActivityOptions struct {
	Namespace, Prefix, Author string
	// Since and Until bound the revisions' times, both included.
	Since, Until time.Time
	// After and Before bound their numbers, both excluded.
	After, Before uint64
	// Limit is 1 to MaxTimelineLimit. 0 means 50.
	Limit int
	// Readable reports whether the caller may read a key. The empty key stands for the whole
	// namespace, and the empty namespace for the store. Nil allows everything.
	Readable func(namespace, key string) bool
	// Caller is the name under which the caller's own writes are recorded. It lets the caller see the reasons of
	// those writes; see View.Activity.
	Caller string
	// Visible reports whether the caller may see an event. Nil leaves all events out.
	Visible func(namespace string, e Event) bool
	// Kinds, unless empty, keeps only events of these kinds, and writes of keys if it has "keys".
	Kinds []string
	// WithoutValues leaves Value out of the changes' entries. Otherwise one page may hold all
	// values of history.
	WithoutValues bool
}

// Activity is a page of revisions, newest first.
type Activity struct {
	Revisions []ActiveRevision
	// Next is the next page's Before, or 0 at the end. A short or empty page may have one.
	Next uint64
	// Floor is the oldest readable revision if pruning may have removed revisions that the options select, and
	// otherwise 0.
	Floor uint64
}

// ActiveRevision is one entry of an Activity: the part of a revision that the options select.
type ActiveRevision struct {
	Number, TimeMillis        uint64
	Namespace, Author, Reason string
	// Changes holds the first MaxActivityKeys changes. Changed counts all.
	Changes []Difference
	Changed int
	Event   Event
}

// Activity returns a page of the revisions that o selects, with only the keys that the caller may read. The work
// for a page is bounded. The only error is ErrInvalid.
//
// Some revisions change no key. Such a revision appears if it has an Event that the caller may see. Otherwise it
// appears only if it has a reason (the writer's comment), and only to its author and to readers of its whole
// namespace.
func (v *View) Activity(o ActivityOptions) (page Activity, err error) {
	if err := o.check(); err != nil {
		return page, err
	}
	after, before := v.activityBounds(&o)
	floor := v.Oldest()
	if o.Namespace != "" {
		floor = v.Floor(o.Namespace)
	}
	if after < floor {
		page.Floor = floor
	}
	scan := activityScan{view: v, options: o, wholeReadable: map[string]bool{}}
	limit := cmp.Or(o.Limit, defaultTimelineLimit)
	keyBytes := 0
	for r := range v.journal.Between(after, before) {
		if scan.steps >= timelineSteps {
			// Before is excluded, so the next page starts with r.
			page.Next = r.Number + 1
			break
		}
		active, selected := scan.visit(r)
		if !selected {
			continue
		}
		if len(page.Revisions) == limit || keyBytes >= timelineBytes {
			page.Next = r.Number + 1
			break
		}
		page.Revisions = append(page.Revisions, active)
		for _, c := range active.Changes {
			keyBytes += len(c.Key)
		}
	}
	return page, nil
}

func (o *ActivityOptions) check() error {
	if o.Namespace != "" {
		if err := CheckNamespace(o.Namespace); err != nil {
			return err
		}
	}
	if err := CheckPrefix(o.Prefix); err != nil {
		return err
	}
	if o.Limit < 0 || o.Limit > MaxTimelineLimit {
		return input.Invalidf("limit", "it is %d and must be 1 to %d", o.Limit, MaxTimelineLimit)
	}
	return nil
}

// activityBounds combines o's bounds on numbers and on times into two revisions, both excluded.
func (v *View) activityBounds(o *ActivityOptions) (after, before uint64) {
	after = o.After
	before = cmp.Or(o.Before, v.Revision+1)
	if !o.Since.IsZero() {
		// Since is included, so exclude only the revisions strictly before it.
		after = max(after, v.lastRevisionBy(o.Since.Add(-time.Nanosecond)))
	}
	if !o.Until.IsZero() {
		before = min(before, v.lastRevisionBy(o.Until)+1)
	}
	return after, before
}

// activityScan is the state of one page.
type activityScan struct {
	options ActivityOptions
	view    *View
	// steps counts the work so far. The page ends at timelineSteps.
	steps int
	// wholeReadable caches for each namespace whether the caller may read all of it.
	wholeReadable map[string]bool
}

// visit returns the part of r that the options select, and whether r appears on the page.
func (s *activityScan) visit(r mvcc.Revision) (active ActiveRevision, selected bool) {
	s.steps++
	namespace := r.Namespace()
	if s.options.Namespace != "" && namespace != s.options.Namespace {
		return active, false
	}
	if r.Number <= s.view.Floor(namespace) {
		return active, false // The revision only awaits pruning.
	}
	active = ActiveRevision{
		Number: r.Number, TimeMillis: r.TimeMillis, Namespace: namespace,
		Author: mvcc.AuthorName(s.view.journal.Authors, r.Author), Reason: machine.DecodeReason(r.Reason()),
	}
	if s.options.Author != "" && active.Author != s.options.Author {
		return active, false
	}
	canReadAll, cached := s.wholeReadable[namespace]
	if !cached {
		canReadAll = s.readable(namespace, "")
		s.wholeReadable[namespace] = canReadAll
	}

	if r.Changes > 0 {
		if s.wantsKind("keys") {
			s.addChanges(&active, r, canReadAll)
		}
		return active, active.Changed > 0
	}
	// The stored reason holds both the writer's comment and the event.
	if e := machine.DecodeEvent(r.Reason()); s.selectsEvent(namespace, e) {
		active.Event = e
		return active, true
	}
	return active, s.selectsReason(&active, canReadAll)
}

// addChanges adds to active the changes of r that lie under the prefix, and that the caller may read.
func (s *activityScan) addChanges(active *ActiveRevision, r mvcc.Revision, canReadAll bool) {
	s.steps += r.Changes
	for changeIndex := range r.Changes {
		key := r.Key(changeIndex)
		if !strings.HasPrefix(key, s.options.Prefix) {
			continue
		}
		if !canReadAll && !s.readable(active.Namespace, key) {
			continue
		}
		active.Changed++
		if active.Changed <= MaxActivityKeys {
			active.Changes = append(active.Changes, s.view.change(r, changeIndex, !s.options.WithoutValues))
		}
	}
}

// selectsReason reports whether a revision belongs on the page if it has no keys or event to show, but at
// most its writer's comment.
func (s *activityScan) selectsReason(active *ActiveRevision, canReadAll bool) bool {
	if active.Reason == "" {
		return false
	}
	if s.options.Prefix != "" || len(s.options.Kinds) > 0 {
		return false // A comment has no prefix or kind that a filter could match.
	}
	isOwnWrite := s.options.Caller != "" && active.Author == s.options.Caller
	return canReadAll || isOwnWrite
}

// change returns the entries before and after a change, with or without their values.
func (v *View) change(r mvcc.Revision, changeIndex int, values bool) Difference {
	key := r.Key(changeIndex)
	side := func(stored mvcc.Version) *Entry {
		// Head is the stored entry, which may lack its value. Materialize rebuilds the value.
		if stored.Head == nil || stored.Head.Deleted() {
			return nil
		}
		if values {
			return stored.Materialize().Entry(key, v.journal.Authors)
		}
		e := stored.Head.Entry(key, v.journal.Authors)
		e.Value = nil
		return e
	}
	written := v.namespace(r.Namespace()).WrittenVersion(&v.journal, r, changeIndex)
	return Difference{Key: key, Before: side(r.Replaced(changeIndex)), After: side(written)}
}

func (s *activityScan) wantsKind(kind string) bool {
	return len(s.options.Kinds) == 0 || slices.Contains(s.options.Kinds, kind)
}

// selectsEvent reports whether an event belongs on the page: it has a wanted kind, one of its prefixes overlaps
// Prefix, and the caller may see it.
func (s *activityScan) selectsEvent(namespace string, e Event) bool {
	s.steps += accessSteps
	if s.options.Visible == nil || !slices.ContainsFunc(e.Kinds, s.wantsKind) {
		return false
	}
	overlaps := func(prefix string) bool { return model.PrefixesOverlap(prefix, s.options.Prefix) }
	return slices.ContainsFunc(e.Prefixes(), overlaps) && s.options.Visible(namespace, e)
}

func (s *activityScan) readable(namespace, key string) bool {
	s.steps += accessSteps
	return s.options.Readable == nil || s.options.Readable(namespace, key)
}

// Summarizer returns a function that describes differences. Its calls share one budget.
func (s *Store) Summarizer() func(Difference) Summary {
	summarizer := &document.Summarizer{Workspace: s.Workspace()}
	part := func(e *Entry) *document.Part {
		if e == nil {
			return nil
		}
		return new(partOf(e))
	}
	return func(d Difference) Summary { return summarizer.Summarize(part(d.Before), part(d.After)) }
}

// ActivitySummarizer is like Summarizer, for the changes on a page from v.Activity. The page may have been read
// WithoutValues, so each call loads the two values of its change from history. It returns an empty Summary for
// values that are too large to compare.
func (s *Store) ActivitySummarizer(v *View) func(revision uint64, d Difference) Summary {
	summarize := s.Summarizer()
	return func(revision uint64, d Difference) Summary {
		r, ok := v.journal.Get(revision)
		if !ok {
			return Summary{}
		}
		changeIndex := r.IndexOf(d.Key)
		if changeIndex < 0 {
			return Summary{}
		}
		written := v.namespace(r.Namespace()).WrittenVersion(&v.journal, r, changeIndex)
		large := max(r.Replaced(changeIndex).ValueBytes(), written.ValueBytes()) > document.MaxSummaryValueBytes
		retyped := d.Before != nil && d.After != nil && d.Before.MediaType != d.After.MediaType
		// A change of only the media type has a summary at any size, so it is worth loading the values.
		if large && !retyped {
			return Summary{}
		}
		const withValues = true
		return summarize(v.change(r, changeIndex, withValues))
	}
}

// RevisionIn returns a revision at which a namespace reads as it did at a time, by the
// leaders' clocks. It is 0 before the first write. It returns ErrPruned if the
// namespace's history starts later.
func (v *View) RevisionIn(namespace string, t time.Time) (uint64, error) {
	revision := v.lastRevisionBy(t)
	if floor := v.Floor(namespace); revision < floor {
		return 0, fmt.Errorf("%w: the history of %s doesn't reach %s; name a later time, or a revision from %d on",
			ErrPruned, namespace, t.UTC().Format(time.RFC3339), floor)
	}
	return revision, nil
}

// Event describes a change to a channel, a schema or access rules. Apply derives it
// from the command. History stores it after the revision's reason, so whatever prunes or
// purges the reason removes the event too.
//
// Kinds has one or more of started, retried, waiting, approved, completed, withdrawn, undone,
// halted, held and policy, or else schema or access. Channel, Prefix and Layers say where; see the
// method Prefixes. Rollout is the revision that started the rollout of Release. Stable is the
// stable release afterwards. Cause says why, and Policy says how the policy changed.
type Event = channel.Event
