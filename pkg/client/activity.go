package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// ActivityOptions select a page of activity. Empty fields select everything.
type ActivityOptions struct {
	ReadOptions
	Namespace, Prefix, Author string
	// Since and Until bound the revisions' times, both included.
	Since, Until time.Time
	// After and Before bound the revisions' numbers, both excluded.
	After, Before uint64
	// Limit is 1 to 200. 0 means 50.
	Limit int
	// Values asks for short values and changed fields.
	Values bool
	// Wait makes the request a long poll: the node waits up to this long for a matching revision after After.
	Wait time.Duration
	// Events adds the events of rollouts, schemas and access rules.
	Events bool
	// Kind is a comma-separated list of the ActivityKinds to return. It implies Events.
	Kind string
}

// ActivityKinds returns "keys", which stands for writes of keys, and the kinds of events.
func ActivityKinds() []string {
	return []string{
		"keys", "started", "retried", "waiting", "approved", "completed", "withdrawn",
		"undone", "halted", "held", "schema", "access", "policy",
	}
}

// ActivityPage is a page of revisions, newest first.
type ActivityPage struct {
	// Revision is the store's current revision. Pass it as After to get only newer revisions.
	Revision  uint64     `json:"revision"`
	Revisions []Activity `json:"revisions"`
	// Next is the next page's Before, or 0 at the end. A short or empty page may have one.
	Next uint64 `json:"next,omitempty"`
	// Floor is the compaction revision: history is complete above it. It is set only if history may have lost
	// revisions that the options select.
	Floor uint64 `json:"floor,omitempty"`
}

// Activity is one revision, with the keys that the caller may read.
type Activity struct {
	Revision  uint64    `json:"revision"`
	Namespace string    `json:"namespace,omitempty"`
	Time      time.Time `json:"time,omitzero"`
	Author    string    `json:"by,omitempty"`
	Reason    string    `json:"reason,omitempty"`
	// Changed counts the changed keys, and Changes lists the first 20. Changed is 0 for a change of a schema,
	// release, channel, setting or rule.
	Changed int         `json:"changed"`
	Changes []KeyChange `json:"changes"`
	// Event is set only with ActivityOptions.Events or Kind.
	Event *ActivityEvent `json:"event,omitempty"`
}

// ActivityEvent describes a revision's change to a rollout, a channel's policy, a schema or access rules.
type ActivityEvent struct {
	// Kinds has one or more ActivityKinds, such as started and waiting. Later versions may add some.
	Kinds []string `json:"kinds"`
	// Text is a human-readable description.
	Text string `json:"text"`
	// Prefix is the prefix of the channel or the schema.
	Prefix  string `json:"prefix,omitempty"`
	Channel string `json:"channel,omitempty"`
	// Release is the rollout's release, or the release that an undo removed.
	Release string `json:"release,omitempty"`
	// Stable is the channel's stable release after the event.
	Stable string `json:"stable,omitempty"`
	// Rollout is the rollout's ID.
	Rollout uint64 `json:"rollout,omitempty"`
}

// KeyChange summarizes the change of one key.
type KeyChange struct {
	Key string `json:"key"`
	// Change is created, modified or deleted.
	Change string `json:"change"`
	// Sensitive marks a key whose values and fields are never included.
	Sensitive bool `json:"sensitive,omitempty"`
	// Before and After are the values, if each is absent or one short line.
	Before *string `json:"before,omitempty"`
	After  *string `json:"after,omitempty"`
	// Fields are the first three changed fields of a small file, or else its changed lines,
	// such as "line 3". ChangedFields counts all.
	Fields        []FieldChange `json:"fields,omitempty"`
	ChangedFields int           `json:"changedFields,omitempty"`
}

// FieldChange is a changed field, such as db.pool. A side is nil if it lacks the field.
type FieldChange struct {
	Path   string  `json:"path"`
	Before *string `json:"before,omitempty"`
	After  *string `json:"after,omitempty"`
}

// Activity returns a page of the changes that the caller may read, across namespaces.
func (c *Client) Activity(ctx context.Context, o ActivityOptions) (*ActivityPage, error) {
	get := call{method: http.MethodGet, path: "/v1/activity", query: o.query(), longPollWait: o.Wait}
	reply, err := c.do(ctx, get)
	if err != nil {
		return nil, err
	}
	page := new(ActivityPage)
	if err := reply.decodeRead(get, o.ReadOptions, page); err != nil {
		return nil, err
	}
	if o.Before != 0 && page.Next >= o.Before {
		return nil, reply.decodeError(get, errors.New("the page's cursor doesn't advance"))
	}
	return page, nil
}

func (o ActivityOptions) query() url.Values {
	query := url.Values{}
	set := func(given bool, name, value string) {
		if given {
			query.Set(name, value)
		}
	}
	set(o.Namespace != "", "namespace", o.Namespace)
	set(o.Prefix != "", "prefix", o.Prefix)
	set(o.Author != "", "author", o.Author)
	set(!o.Since.IsZero(), "since", o.Since.UTC().Format(time.RFC3339Nano))
	set(!o.Until.IsZero(), "until", o.Until.UTC().Format(time.RFC3339Nano))
	set(o.After != 0 || o.Wait != 0, "after", strconv.FormatUint(o.After, 10))
	set(o.Before != 0, "before", strconv.FormatUint(o.Before, 10))
	set(o.Limit != 0, "limit", strconv.Itoa(o.Limit))
	set(o.Values, "values", "1")
	set(o.Wait != 0, "wait", o.Wait.String())
	set(o.Events, "events", "1")
	set(o.Kind != "", "kind", o.Kind)
	o.addToQuery(query)
	return query
}

// RevisionAt returns a revision that shows a namespace as it was at time t. The result is 0 for a time before
// the store's first write. It returns CodePruned if history starts after t.
func (c *Client) RevisionAt(ctx context.Context, namespace string, t time.Time, o ReadOptions) (uint64, error) {
	path, err := namespacePath("/v1/revision-at", namespace)
	if err != nil {
		return 0, err
	}
	get := call{method: http.MethodGet, path: path, query: url.Values{"time": {t.UTC().Format(time.RFC3339Nano)}}}
	o.addToQuery(get.query)
	reply, err := c.do(ctx, get)
	if err != nil {
		return 0, err
	}
	var body struct{ Revision uint64 }
	err = reply.decodeRead(get, o, &body)
	return body.Revision, err
}
