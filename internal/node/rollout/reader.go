package rollout

import "time"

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
}

// ReasonRestarted is the Failure of a reader that had a candidate, and then left or died and returned.
const ReasonRestarted = "restarted"

// Readers are the rows of one channel at one moment.
type Readers struct {
	Rows []Row
	// Since is when the table began to collect reports, or last lost a row of the
	// namespace for lack of room. A reader that hasn't reported since then is missing.
	Since time.Time
}
