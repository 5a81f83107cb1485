package readertable

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

// MaxDocuments limits Readers.Requests and Page.Documents. A rollout's record has space for
// as many, and for one entry that stands for all others.
const MaxDocuments = config.MaxRolloutDocuments - 1

// State is a reader's verdict on the document that it has.
type State string

// The states of a reader. All but Silent appear in the Conclave-Reader header.
const (
	Applying State = "applying"
	Accepted State = "accepted"
	Rejected State = "rejected"
	Leaving  State = "leaving"
	// Silent describes a reader whose last report is too old. No row stores it.
	Silent State = "silent"
)

// Request identifies the document that a reader renders. Readers with equal requests get equal documents from
// one release.
type Request struct {
	Namespace string
	// Channel is empty for a reader of the live keys.
	Channel string
	// Layers are the prefix and its overlays, and Keys are the selected keys. Both lists are separated by zero
	// bytes, as in rendercache.Key.
	Layers, Keys               string
	Format, Profile, Separator string
	KeepCase                   bool
	// ShortForm is set if the reader names only its channel, and so gets the layers that each release records. A
	// request in the long form names its layers itself.
	//
	// A rollout evaluates readers with equal requests together, so one reader's verdict is evidence for the others.
	// ShortForm is therefore set only during a rollout that changes the layers. If the two forms counted as equal then,
	// a reader of the long form could accept the candidate for all, without ever getting the new layers.
	ShortForm bool `json:"-"`
}

func (r *Request) compare(other *Request) int {
	return cmp.Or(cmp.Compare(r.Layers, other.Layers), cmp.Compare(r.Keys, other.Keys),
		cmp.Compare(r.Format, other.Format))
}

// Name returns a display name for the request's document: its last layer, followed by its files.
func (r *Request) Name() string {
	lastLayer := r.Layers[strings.LastIndexByte(r.Layers, 0)+1:]
	name := lastLayer + strings.ReplaceAll(r.Keys, "\x00", ",")
	switch {
	case name == "":
		return "/"
	case len(name) > config.MaxDocumentNameBytes:
		return strings.ToValidUTF8(name[:config.MaxDocumentNameBytes-len("...")], "") + "..."
	}
	return name
}

// Row is the leader's state for one reader and request.
//
// A rollout is identified by its starting revision, config.Rollout.Start. Its candidate is the release that it
// rolls out.
type Row struct {
	// Identity is the caller's subject, or empty for an anonymous caller.
	Identity, Name string
	// Teams has the teams of a person, one on each line.
	Teams string
	// Request is shared by all rows of a table with an equal request. Don't change it.
	Request *Request
	// ShortForm is set if the reader names only its channel. Request then has the stable release's layers.
	ShortForm bool `json:",omitempty"`

	// State and Reason come from the newest report.
	State  State
	Reason string
	// Seen is the time of the newest report, by the leader's clock.
	Seen time.Time
	// Revision is the revision of the document that the report is about, or 0 if that document was outdated.
	Revision uint64
	// Rollout is the rollout whose candidate the node chose for the newest report. It is 0
	// for the stable release and for live keys.
	Rollout uint64

	// Failed is the last rollout whose candidate the reader rejected, or with which it
	// restarted. Failure is the rejection's reason, or ReasonRestarted. Later reports
	// don't clear them, so a decision can't miss a failure between two reports.
	Failed  uint64
	Failure string

	// The fields below aren't sent to other members. Pods and Group come from the newest report's Facts.
	History History `json:"-"`
	Pods    string  `json:"-"`
	Group   string  `json:"-"`
	// FailedInTrial is set if Failure happened in an export's trial (canary) pod.
	FailedInTrial bool `json:"-"`
	// cause is an index into causes.
	cause uint8
}

// Cause returns the cause that an export gave for Failure, or "".
func (r *Row) Cause() config.WithdrawalCause { return config.WithdrawalCause(causes[r.cause]) }

// ReasonRestarted is the Failure of a reader that had a candidate, and then died and returned, or
// left and returned too often.
const ReasonRestarted = "restarted"

// Readers are the rows of one channel at one moment.
type Readers struct {
	Rows []Row
	// Since is when the table began to collect reports, or may last have lost reports of the namespace, as for
	// lack of memory. A reader that hasn't reported since then may be missing.
	Since time.Time
	// Start is when the table was made. The times in the rows' histories count from it.
	Start time.Time
}

// SeparateShortForm gives the readers that name only their channel requests of their own, with ShortForm set.
func (r *Readers) SeparateShortForm() {
	separate := map[*Request]*Request{}
	for i := range r.Rows {
		row := &r.Rows[i]
		if !row.ShortForm {
			continue
		}
		if separate[row.Request] == nil {
			request := *row.Request
			request.ShortForm = true
			separate[row.Request] = &request
		}
		row.Request = separate[row.Request]
	}
}

// Requests returns up to MaxDocuments distinct requests, the most common first.
func (r *Readers) Requests() []*Request {
	rows := map[*Request]int{}
	for i := range r.Rows {
		rows[r.Rows[i].Request]++
	}
	mostRowsFirst := func(a, b *Request) int { return cmp.Or(cmp.Compare(rows[b], rows[a]), a.compare(b)) }
	requests := slices.SortedFunc(maps.Keys(rows), mostRowsFirst)
	return requests[:min(len(requests), MaxDocuments)]
}
