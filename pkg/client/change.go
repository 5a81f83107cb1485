package client

import (
	"encoding/json"
	"fmt"
	"time"
)

// The operations on a key, as the API names them. OpGet occurs only in transactions.
const (
	OpPut    = "put"
	OpDelete = "delete"
	OpGet    = "get"
)

// Change is the write or the deletion of one key.
type Change struct {
	// Deleted is set if the key was deleted. Entry then has only the key, the revision and
	// the author.
	Deleted bool
	// Entry is the key after the change.
	Entry Entry
	// Time is the leader's clock at the change. Only History sets it. It is informational
	// and may go backwards.
	Time time.Time
	// Reason is the writer's message. Only History sets it.
	Reason string
}

// sentChange is the API's JSON for a change.
type sentChange struct {
	Op   string     `json:"op"`
	Time *time.Time `json:"time,omitempty"`
	// Reason is the writer's message.
	Reason string `json:"reason,omitempty"`
	// The remaining fields are those of sentEntry.
	Key            string  `json:"key,omitempty"`
	Revision       uint64  `json:"revision"`
	CreateRevision uint64  `json:"createRevision,omitempty"`
	Version        uint64  `json:"version,omitempty"`
	Type           string  `json:"type,omitempty"`
	Text           *string `json:"text,omitempty"`
	Base64         []byte  `json:"base64,omitempty"`
	Author         string  `json:"by,omitempty"`
}

// sendChange converts a change to the API's JSON.
func sendChange(op string, e Entry) sentChange {
	sent := sentChange{Op: op, Key: e.Key, Revision: e.Revision, CreateRevision: e.CreateRevision, Version: e.Version, Type: e.Type, Author: e.Author}
	sent.Text, sent.Base64 = sendValue(e.Value)
	return sent
}

// entry returns the key as it was after the change.
func (s *sentChange) entry() (Entry, error) {
	value, err := receiveValue(s.Text, s.Base64)
	return Entry{"", s.Key, s.Revision, s.CreateRevision, s.Version, s.Type, value, s.Author}, err
}

// MarshalJSON encodes the change as the API does.
func (c Change) MarshalJSON() ([]byte, error) {
	sent := sendChange(OpPut, c.Entry)
	if c.Deleted {
		sent.Op = OpDelete
	}
	if !c.Time.IsZero() {
		sent.Time = &c.Time
	}
	sent.Reason = c.Reason
	return json.Marshal(sent)
}

// UnmarshalJSON decodes a change from the API's JSON.
func (c *Change) UnmarshalJSON(data []byte) error {
	var sent sentChange
	if err := json.Unmarshal(data, &sent); err != nil {
		return err
	}
	if sent.Op != OpPut && sent.Op != OpDelete {
		return fmt.Errorf("unknown change operation %q", sent.Op)
	}
	*c = Change{Deleted: sent.Op == OpDelete, Reason: sent.Reason}
	if sent.Time != nil {
		c.Time = *sent.Time
	}
	var err error
	c.Entry, err = sent.entry()
	return err
}
