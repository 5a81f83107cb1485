package rollout

import (
	"hash/fnv"
	"strconv"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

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

// Request is what a reader renders. Readers with equal requests get equal documents from
// one release.
type Request struct {
	Namespace string
	// Channel is empty for a reader of the live keys.
	Channel string
	// Layers are the prefix and its overlays, and Keys the selected keys, both as in
	// rendercache.Key.
	Layers, Keys               string
	Format, Profile, Separator string
	KeepCase                   bool
}

// id identifies the request's document in a channel's record.
func (r *Request) id() uint64 {
	sum := fnv.New64a()
	for _, part := range []string{r.Layers, r.Keys, r.Format, r.Profile, r.Separator, strconv.FormatBool(r.KeepCase)} {
		_, _ = sum.Write([]byte(part + "\xff"))
	}
	return max(sum.Sum64(), otherDocuments+1)
}

// Name names the request's document for people: its last layer, followed by its files.
func (r *Request) Name() string {
	name := r.Layers[strings.LastIndexByte(r.Layers, 0)+1:] + strings.ReplaceAll(r.Keys, "\x00", ",")
	if name == "" {
		return "/"
	}
	return clip(name, config.MaxDocumentNameBytes)
}

// clip shortens a text to a number of bytes.
func clip(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit-3], "") + "..."
}

// Row is what the leader knows about one reader and request.
//
// A rollout is identified by its starting revision, config.Rollout.Start.
type Row struct {
	// Identity is the caller's subject, or empty for an anonymous caller.
	Identity, Name string
	// Teams has the teams of a person, one on each line.
	Teams string
	// Request is shared by all rows of a table with an equal request. Don't change it.
	Request *Request

	// State and Reason are those of the newest report. Seen is its time, by the leader's clock.
	State  State
	Reason string
	Seen   time.Time
	// Revision is the revision of the document that the report judges, or 0 if that
	// document was outdated.
	Revision uint64
	// Rollout is the rollout whose candidate the node chose for the newest report. It is 0
	// for the stable release and for live keys.
	Rollout uint64

	// Failed is the last rollout whose candidate the reader rejected, or with which it
	// restarted. Failure is the rejection's reason, or ReasonRestarted. Later reports
	// don't clear them, so a decision can't miss a failure between two reports.
	Failed  uint64
	Failure string

	past past
	// pods is Facts.Pods.
	pods string
}

// ReasonRestarted is the Failure of a reader that had a candidate, and then died and returned, or
// left and returned too often.
const ReasonRestarted = "restarted"

// Readers are the rows of one channel at one moment.
type Readers struct {
	Rows []Row
	// Since is when the table began to collect reports, or last lost a row of the
	// namespace for lack of room. A reader that hasn't reported since then is missing.
	Since time.Time
	// start is the zero of the times in the rows' past.
	start time.Time
}
