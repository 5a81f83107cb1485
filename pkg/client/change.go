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

// wireChange is the API's JSON for a change.
type wireChange struct {
	Op   string     `json:"op"`
	Time *time.Time `json:"time,omitempty"`
	// Reason is the writer's message.
	Reason string `json:"reason,omitempty"`
	// The remaining fields are the same as in wireEntry.
	Key            string  `json:"key,omitempty"`
	Revision       uint64  `json:"revision"`
	CreateRevision uint64  `json:"createRevision,omitempty"`
	Version        uint64  `json:"version,omitempty"`
	Type           string  `json:"type,omitempty"`
	Text           *string `json:"text,omitempty"`
	Base64         []byte  `json:"base64,omitempty"`
	Author         string  `json:"by,omitempty"`
}

// toWireChange converts a change to the API's JSON.
func toWireChange(op string, e Entry) wireChange {
	wire := wireChange{
		Op:             op,
		Key:            e.Key,
		Revision:       e.Revision,
		CreateRevision: e.CreateRevision,
		Version:        e.Version,
		Type:           e.Type,
		Author:         e.Author,
	}
	wire.Text, wire.Base64 = encodeValue(e.Value)
	return wire
}

// entry returns the key as it was after the change.
func (w *wireChange) entry() (Entry, error) {
	value, err := decodeValue(w.Text, w.Base64)
	return Entry{
		Key:            w.Key,
		Revision:       w.Revision,
		CreateRevision: w.CreateRevision,
		Version:        w.Version,
		Type:           w.Type,
		Value:          value,
		Author:         w.Author,
	}, err
}

// MarshalJSON encodes the change as the API does.
func (c Change) MarshalJSON() ([]byte, error) {
	wire := toWireChange(OpPut, c.Entry)
	if c.Deleted {
		wire.Op = OpDelete
	}
	if !c.Time.IsZero() {
		wire.Time = &c.Time
	}
	wire.Reason = c.Reason
	return json.Marshal(wire)
}

// UnmarshalJSON decodes a change from the API's JSON.
func (c *Change) UnmarshalJSON(data []byte) error {
	var wire wireChange
	if err := json.Unmarshal(data, &wire); err != nil {
		return err
	}
	if wire.Op != OpPut && wire.Op != OpDelete {
		return fmt.Errorf("unknown change operation %q", wire.Op)
	}
	*c = Change{Deleted: wire.Op == OpDelete, Reason: wire.Reason}
	if wire.Time != nil {
		c.Time = *wire.Time
	}
	var err error
	c.Entry, err = wire.entry()
	return err
}
