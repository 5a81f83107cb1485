package config

import (
	"cmp"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

const (
	// MaxTimelineLimit limits the revisions on one page of a timeline.
	MaxTimelineLimit = 200
	// MaxTimelineKeys limits the keys that a RevisionSummary names.
	MaxTimelineKeys = 100

	defaultTimelineLimit = 50
	// A page ends once it has examined timelineSteps revisions and changes, or its keys have timelineBytes.
	timelineSteps = 1 << 16
	timelineBytes = 1 << 20
)

// TimelineOptions selects a page of a timeline.
type TimelineOptions struct {
	Prefix string
	// Before excludes this revision and later ones. 0 starts at the newest.
	Before uint64
	// Limit is 1 to MaxTimelineLimit. 0 means 50.
	Limit int
}

// Timeline is a page of revisions, newest first.
type Timeline struct {
	Revisions []RevisionSummary
	// Next is the next page's Before, or 0 at the end. A short or empty page may have one.
	Next uint64
}

// RevisionSummary describes a revision's changes under a prefix, without values.
type RevisionSummary struct {
	Number, TimeMillis uint64
	Author, Reason     string
	// Changes holds the first MaxTimelineKeys changes. Changed counts all.
	Changes []ChangedKey
	Changed int
}

// ChangedKey is a key that a revision wrote or deleted.
type ChangedKey struct {
	Key     string
	Deleted bool
}

// Timeline returns the revisions in history that changed keys of a namespace
// under a prefix. Its only error is ErrInvalid.
func (v *View) Timeline(namespace string, o TimelineOptions) (Timeline, error) {
	if err := cmp.Or(CheckNamespace(namespace), CheckPrefix(o.Prefix)); err != nil {
		return Timeline{}, err
	}
	if o.Limit < 0 || o.Limit > MaxTimelineLimit {
		return Timeline{}, input.Invalidf("limit", "it is %d and must be 1 to %d", o.Limit, MaxTimelineLimit)
	}
	var page Timeline
	limit := cmp.Or(o.Limit, defaultTimelineLimit)
	steps := 0
	size := 0
	for r := range v.journal.Between(v.Floor(namespace), cmp.Or(o.Before, v.Revision+1)) {
		var summary RevisionSummary
		steps++
		if r.Namespace() == namespace {
			summary = v.summarize(r, o.Prefix)
			steps += r.Changes
		}
		// A full page ends only at the next matching revision, so the last page usually has no Next.
		pageFull := len(page.Revisions) == limit || size >= timelineBytes
		if steps > timelineSteps || (pageFull && summary.Changed > 0) {
			page.Next = r.Number + 1
			break
		}
		if summary.Changed > 0 {
			page.Revisions = append(page.Revisions, summary)
		}
		for _, c := range summary.Changes {
			size += len(c.Key)
		}
	}
	return page, nil
}

func (v *View) summarize(r mvcc.Revision, prefix string) RevisionSummary {
	summary := RevisionSummary{
		Number: r.Number, TimeMillis: r.TimeMillis, Author: mvcc.AuthorName(v.journal.Authors, r.Author),
		Reason: r.Reason(),
	}
	for changeIndex := range r.Changes {
		if key := r.Key(changeIndex); strings.HasPrefix(key, prefix) {
			summary.Changed++
			if summary.Changed <= MaxTimelineKeys {
				summary.Changes = append(summary.Changes, ChangedKey{key, r.Deleted(changeIndex)})
			}
		}
	}
	return summary
}
