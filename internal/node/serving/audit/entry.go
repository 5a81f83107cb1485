package audit

import (
	"strings"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
)

// The values of Entry.Decision. WouldRefuse means that report mode served a request that enforced mode would
// deny.
const (
	Allowed     = "allowed"
	Refused     = "refused"
	WouldRefuse = "would-refuse"
)

// maxFieldBytes limits each field. Every valid key and name fits.
const maxFieldBytes = 512

// Entry is one access decision: who asked for which permission on which keys, and the result.
type Entry struct {
	RequestID string `json:"requestID,omitempty"`
	Who       string `json:"who"`
	TokenID   string `json:"tokenID,omitempty"`
	// UID, Pod and PodUID come from a ServiceAccount token.
	UID       string `json:"uid,omitempty"`
	Pod       string `json:"pod,omitempty"`
	PodUID    string `json:"podUID,omitempty"`
	Right     string `json:"right,omitempty"`
	Namespace string `json:"namespace,omitempty"`
	Key       string `json:"key,omitempty"`
	// Prefix is nil for a key, and empty for a whole namespace.
	Prefix   *string `json:"prefix,omitempty"`
	Decision string  `json:"decision"`
	// Rule names the access rule that granted the permission, if any.
	Rule string `json:"rule,omitempty"`
	// Release names the release that Method makes (PUT) or deletes (DELETE).
	Release string `json:"release,omitempty"`
	// Channel names the channel that Method sets (PUT), deletes (DELETE) or moves (start, promote, withdraw, undo).
	Channel string `json:"channel,omitempty"`
	// Method is "purge" for a purge.
	Method string `json:"method,omitempty"`
	// Cause says why the credential was not accepted.
	Cause string `json:"cause,omitempty"`
	// Outcome is "ok", or the code of the request's error.
	Outcome string `json:"outcome,omitempty"`
}

// Line is one line of the output.
type Line struct {
	// Audit is always true. It separates these lines from the node's other log.
	Audit bool      `json:"audit"`
	Time  time.Time `json:"time"`
	Node  string    `json:"node"`
	Entry
	// Count is the number of decisions that the line stands for.
	Count uint64 `json:"count"`
}

// For returns an entry that describes a caller and the permission that its request needs.
func For(caller access.Caller, need access.Need) Entry {
	e := Entry{
		Who: caller.Name, TokenID: caller.TokenID, UID: caller.UID, Pod: caller.Pod, PodUID: caller.PodUID,
		Right: string(need.Right), Namespace: need.Namespace,
	}
	if need.Prefix || need.Name == "" {
		e.Prefix = new(need.Name)
	} else {
		e.Key = need.Name
	}
	return e
}

// truncatedCopy returns a copy of bounded size that shares no memory with a request.
func (e Entry) truncatedCopy() Entry {
	clip := func(s string) string { return strings.Clone(s[:min(len(s), maxFieldBytes)]) }
	e.RequestID = clip(e.RequestID)
	e.Who = clip(e.Who)
	e.Right = clip(e.Right)
	e.Namespace = clip(e.Namespace)
	e.Key = clip(e.Key)
	e.Release = clip(e.Release)
	e.Channel = clip(e.Channel)
	e.Method = clip(e.Method)
	if e.Prefix != nil {
		e.Prefix = new(clip(*e.Prefix))
	}
	return e
}

// repeatKey is a map key that is equal for entries that differ only in the request ID.
type repeatKey struct {
	entry    Entry
	prefix   string
	isPrefix bool
}

func (e Entry) repeatKey() repeatKey {
	k := repeatKey{entry: e, isPrefix: e.Prefix != nil}
	if k.isPrefix {
		k.prefix = *e.Prefix
	}
	k.entry.RequestID = ""
	k.entry.Prefix = nil
	return k
}
