package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A reader is a program that gets a rendered document and reports whether it accepted it (see Follow). A reader
// of a channel gets the channel's stable release or, during a rollout, the new release, called the candidate.
// This file lists the reports, and waits for them.

// Reader is one program's last report on one document.
type Reader struct {
	Name string `json:"name"`
	// Identity is the caller that reported, or empty for an anonymous one.
	Identity string       `json:"identity,omitempty"`
	State    ReaderState  `json:"state"`
	Reason   RejectReason `json:"reason,omitempty"`
	// Revision is a revision at which the reader's document was current. It is 0 if the
	// document was outdated when the reader reported.
	Revision  uint64 `json:"revision,omitempty"`
	AgeMillis int64  `json:"ageMillis"`
	Channel   string `json:"channel,omitempty"`
	// Candidate is set if the reader gets the candidate of a rollout.
	Candidate bool `json:"candidate,omitempty"`
	// Layers are the prefix and its overlays. They and Keys are nil unless the caller may
	// read all layers.
	Layers []string `json:"layers,omitempty"`
	Keys   []string `json:"keys,omitempty"`
	Format Format   `json:"format,omitempty"`
	// Warning is set if the reader omits or reorders layers of its channel, and so gets another document than the
	// channel's own. It needs the same permissions as Layers.
	Warning string `json:"warning,omitempty"`
	// FailsOnStable is set if the reader's last run on the stable release failed.
	FailsOnStable bool `json:"failsOnStable,omitempty"`
	// Import is the state of an importer, unless it is silent or has left.
	Import ImportState `json:"import,omitempty"`
	// These repeat the reader's ReaderFacts.
	Kind       ReaderKind `json:"kind,omitempty"`
	ExitStatus int        `json:"exitStatus,omitempty"`
	Unverified bool       `json:"unverified,omitempty"`
	Trial      bool       `json:"trial,omitempty"`
	NoTrial    bool       `json:"noTrial,omitempty"`
	Waiting    ReaderWait `json:"waiting,omitempty"`
	Pods       []string   `json:"pods,omitempty"`
	Group      string     `json:"group,omitempty"`
	NoReplicas bool       `json:"noReplicas,omitempty"`
}

// DocumentReaders counts a channel's readers that render the same document. It omits readers that have left.
type DocumentReaders struct {
	// Name is the document's last layer, followed by its files.
	Name    string `json:"name"`
	Readers int    `json:"readers"`
	// Working counts the readers that accept their current document, and don't fail on the stable release.
	Working int `json:"working"`
	// Failing counts the readers that fail on the stable release, even while they are silent in a crash backoff.
	Failing int `json:"failing"`
	// FailingExports counts the ConfigExports among the failing readers.
	FailingExports int `json:"failingExports,omitempty"`
	// Rescued counts the failing readers that work on the candidate, or are updating their workloads to it.
	Rescued int `json:"rescued,omitempty"`
}

// ReadersOptions select readers.
type ReadersOptions struct {
	// Prefix selects the readers with a layer that may contain keys under it.
	Prefix string
	// Channel, unless empty, selects the readers of one channel.
	Channel string
	// State and Behind narrow the list, but not the counts. Behind omits the readers that
	// have left, or have accepted that revision or a later one.
	State  ReaderState
	Behind uint64
	// Limit is the page size, at most 1,000; default 100. Cursor is the previous page's Next.
	Limit  int
	Cursor string
}

// ReaderPage is a page of readers, sorted by name.
type ReaderPage struct {
	// Complete is false while readers may be missing, and Incomplete then says why.
	Complete   bool   `json:"complete"`
	Incomplete string `json:"incomplete,omitempty"`
	// Counts has the number of readers in each state.
	Counts map[ReaderState]int `json:"counts"`
	// Matching is the number of readers on all pages.
	Matching int      `json:"matching"`
	Readers  []Reader `json:"readers"`
	Next     string   `json:"next,omitempty"`
	// Documents is set with ReadersOptions.Channel. It has up to 64 documents that the caller may read.
	// Documents without a working reader come first.
	Documents []DocumentReaders `json:"documents,omitempty"`
}

// Readers returns a page of the readers that reported in the last 10 minutes.
func (c *Client) Readers(ctx context.Context, namespace string, o ReadersOptions) (*ReaderPage, error) {
	if namespace == "" {
		return nil, errors.New("client: a namespace is needed")
	}
	list := call{method: http.MethodGet, path: "/v1/readers/" + escapeSegment(namespace), query: url.Values{}}
	for name, value := range map[string]string{
		"prefix":  o.Prefix,
		"channel": o.Channel,
		"state":   string(o.State),
		"cursor":  o.Cursor,
	} {
		if value != "" {
			list.query.Set(name, value)
		}
	}
	if o.Behind != 0 {
		list.query.Set("behind", strconv.FormatUint(o.Behind, 10))
	}
	if o.Limit != 0 {
		list.query.Set("limit", strconv.Itoa(o.Limit))
	}
	reply, err := c.do(ctx, list)
	if err != nil {
		return nil, err
	}
	page := &ReaderPage{}
	if err := reply.decodeRead(list, ReadOptions{}, page); err != nil {
		return nil, err
	}
	if page.Next != "" && page.Next == o.Cursor {
		return nil, reply.decodeError(list, errors.New("the page repeats its own cursor"))
	}
	return page, nil
}

// WaitReadersOptions say which readers WaitReaders waits for.
type WaitReadersOptions struct {
	// Prefix and Channel are as in ReadersOptions.
	Prefix, Channel string
	// Revision is the oldest revision that counts. It is required.
	Revision uint64
	// AtLeast is the number of readers that must accept; default 1.
	AtLeast int
	// IgnoreSilent skips readers that have stopped reporting, for example because their machine is lost.
	IgnoreSilent bool
}

// ReadersError says which readers made WaitReaders fail.
type ReadersError struct {
	Revision uint64
	// Rejected is set if readers rejected the revision. Otherwise they just haven't accepted it.
	Rejected bool
	// Readers lists the first of these readers, and Count counts all of them.
	Readers []Reader
	Count   int
	// Accepted counts the readers that have accepted the revision, and AtLeast is the required number.
	Accepted, AtLeast int
	// Incomplete is ReaderPage.Incomplete.
	Incomplete string
}

func (e *ReadersError) Error() string {
	var names []string
	for _, r := range e.Readers {
		detail := string(r.State)
		if r.Reason != "" {
			detail += ": " + string(r.Reason)
		} else if r.Revision != 0 {
			detail += fmt.Sprint(" at ", r.Revision)
		}
		names = append(names, fmt.Sprintf("%s (%s)", r.Name, detail))
	}
	if more := e.Count - len(e.Readers); more > 0 {
		names = append(names, fmt.Sprint(more, " more"))
	}
	if e.Rejected {
		return fmt.Sprintf("revision %d was rejected by %s", e.Revision, strings.Join(names, ", "))
	}
	text := fmt.Sprintf("readers that accepted revision %d: %d", e.Revision, e.Accepted)
	if e.Accepted < e.AtLeast {
		text += fmt.Sprintf(", of at least %d", e.AtLeast)
	}
	if len(names) > 0 {
		text += "; missing: " + strings.Join(names, ", ")
	}
	if e.Incomplete != "" {
		text += "; the list is incomplete: " + e.Incomplete
	}
	return text
}

const (
	// readersInterval is the time between two listings of WaitReaders.
	readersInterval = 500 * time.Millisecond
	// maxNamedReaders limits ReadersError.Readers.
	maxNamedReaders = 20
)

// WaitReaders waits until the list of readers is complete, and every reader has accepted o.Revision or a later
// one. It returns their number. It returns a *ReadersError as soon as a reader rejects such a revision. When ctx
// ends, its error wraps the last failure, usually a *ReadersError that names the missing readers.
func (c *Client) WaitReaders(ctx context.Context, namespace string, o WaitReadersOptions) (accepted int, err error) {
	if o.Revision == 0 {
		return 0, errors.New("client: WaitReaders needs a revision")
	}
	var lastErr error // says why the wait hasn't succeeded yet
	for {
		// progress is a *ReadersError, so that it can be returned as the error if the wait fails.
		progress, listErr := c.readersProgress(ctx, namespace, o)
		failure, isRequestError := errors.AsType[*Error](listErr)
		switch {
		case listErr == nil:
			accepted = progress.Accepted
			if progress.Rejected {
				return accepted, progress
			}
			if progress.allAccepted() {
				return accepted, nil
			}
			lastErr = progress
		case ctx.Err() != nil:
			// Unless a node sent it, this error only says that ctx has ended. An earlier error says more.
			fromNode := isRequestError && failure.Code != ""
			if fromNode || lastErr == nil {
				lastErr = listErr
			}
		case isRequestError && failure.Retryable:
			lastErr = listErr
		default:
			return accepted, listErr
		}
		if !sleep(ctx, readersInterval) {
			return accepted, fmt.Errorf("%w: %w", ctx.Err(), lastErr)
		}
	}
}

// allAccepted reports whether no reader is behind or may be missing, and enough have accepted.
func (e *ReadersError) allAccepted() bool {
	return e.Count == 0 && e.Incomplete == "" && e.Accepted >= e.AtLeast
}

// readersProgress lists the readers, and returns their progress in the form of a ReadersError, even if all have
// accepted.
func (c *Client) readersProgress(ctx context.Context, namespace string, o WaitReadersOptions) (*ReadersError, error) {
	list := ReadersOptions{Prefix: o.Prefix, Channel: o.Channel, Behind: o.Revision, Limit: maxNamedReaders}
	page, err := c.Readers(ctx, namespace, list)
	if err != nil {
		return nil, err
	}
	progress := &ReadersError{
		Revision: o.Revision,
		Count:    page.Matching,
		AtLeast:  max(o.AtLeast, 1),
	}
	if !page.Complete {
		progress.Incomplete = cmp.Or(page.Incomplete, "the node gave no reason")
	}
	// The accepted readers are all readers that haven't left, minus the page.Matching readers that are behind.
	for state, count := range page.Counts {
		if state != ReaderLeaving {
			progress.Accepted += count
		}
	}
	progress.Accepted -= page.Matching
	if o.IgnoreSilent {
		progress.Count -= page.Counts[ReaderSilent]
	}
	for _, r := range page.Readers {
		if r.State != ReaderSilent || !o.IgnoreSilent {
			progress.Readers = append(progress.Readers, r)
		}
	}
	if page.Counts[ReaderRejected] == 0 {
		return progress, nil
	}
	// The first page may lack the rejecting readers, so list them separately, with the default page size.
	list.State = ReaderRejected
	list.Limit = 0
	if page, err = c.Readers(ctx, namespace, list); err != nil {
		return nil, err
	}
	// Ignore rejections of earlier revisions, because this revision may be their fix.
	rejected := slices.DeleteFunc(page.Readers, func(r Reader) bool { return r.Revision < o.Revision })
	if len(rejected) > 0 {
		progress.Rejected = true
		progress.Count = len(rejected)
		progress.Readers = rejected[:min(len(rejected), maxNamedReaders)]
	}
	return progress, nil
}
