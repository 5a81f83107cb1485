package consulapi

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/conclave-dev/conclave/pkg/client"
)

const replyBytesMax = 16 << 20

var errReplyTooLarge = refuse(http.StatusRequestEntityTooLarge, "the reply would exceed %d MiB; read a longer prefix",
	replyBytesMax>>20)

// pair is Consul's form of an entry.
type pair struct {
	LockIndex   uint64
	Key         string
	Flags       uint64
	Value       []byte
	CreateIndex uint64
	ModifyIndex uint64
}

// snapshot is a key or prefix at one revision.
type snapshot struct {
	// meta has the read's metadata: the store's revision, the staleness, and whether a leader was known.
	meta client.Standing
	// newestKeyRevision is the highest revision of the keys, or 0 if there are no keys.
	newestKeyRevision uint64
	// immutable is set if no write can change the result.
	immutable bool
	// body is nil if no key matches.
	body []byte
}

// reply returns the snapshot as a response with this X-Consul-Index. Its status is 404 if no key matches.
func (s *snapshot) reply(q *request, index uint64) *reply {
	result := &reply{
		status:    http.StatusOK,
		mediaType: "application/json",
		body:      s.body,
		index:     index,
		meta:      s.meta,
	}
	if s.newestKeyRevision == 0 {
		result.status = http.StatusNotFound
	} else if !q.isList && q.query.Has("raw") {
		result.mediaType = "text/plain"
	}
	return result
}

// read reads the request's key or prefix, and charges the result to the memory limit.
func (a *Adapter) read(ctx context.Context, q *request, o client.ReadOptions) (*snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, a.options.Timeout)
	defer cancel()
	found, err := a.readKeys(ctx, q, o)
	// The caller may have permissions on db/, but not on the prefix db. Read again with the slash.
	if narrowed := q.narrowToFolder(err); narrowed {
		found, err = a.readKeys(ctx, q, o)
	}
	if err != nil {
		return nil, err
	}
	if len(found.body) > replyBytesMax {
		return nil, errReplyTooLarge
	}
	return found, q.setBufferedBytes(len(found.body))
}

// readKeys reads the key or prefix, and encodes it as the request asks: as names (?keys), as one bare value
// (?raw), or as pairs.
func (a *Adapter) readKeys(ctx context.Context, q *request, o client.ReadOptions) (*snapshot, error) {
	found := &snapshot{immutable: q.release != ""}
	o.Release = q.release
	o.Standing = &found.meta
	switch {
	case q.namesOnly:
		return found, a.readNames(ctx, q, o, found)
	case !q.isList && q.isFolder():
		// No key can have a folder's name, so the reply is always 404. It needs only the store's revision.
		cluster, err := a.cluster(ctx)
		if err != nil {
			return nil, err
		}
		return &snapshot{immutable: true, meta: client.Standing{
			Revision:    cluster.Revision,
			LeaderKnown: cluster.Leader != "",
		}}, nil
	}
	entries, err := a.readEntries(ctx, q, o)
	if err != nil || len(entries) == 0 {
		return found, err
	}
	pairs := make([]pair, len(entries))
	for i, entry := range entries {
		found.newestKeyRevision = max(found.newestKeyRevision, entry.Revision)
		// A Consul index is a revision plus one, because clients don't block on index 0.
		pairs[i] = pair{Key: q.nameOf(entry.Key), CreateIndex: entry.CreateRevision + 1, ModifyIndex: entry.Revision + 1}
		// In a read of a channel, all keys get the index at which their release became stable.
		if q.stableIndex != 0 {
			pairs[i].CreateIndex, pairs[i].ModifyIndex = q.stableIndex, q.stableIndex
		}
		if len(entry.Value) > 0 { // Consul sends null for an empty value.
			pairs[i].Value = entry.Value
		}
	}
	if !q.isList && q.query.Has("raw") {
		found.body = entries[0].Value
		return found, nil
	}
	found.body, err = json.Marshal(pairs)
	return found, err
}

// readEntries returns the entries of the request's key or prefix. It uses a batch, which reports the store's
// revision even for an absent key.
func (a *Adapter) readEntries(ctx context.Context, q *request, o client.ReadOptions) ([]client.Entry, error) {
	item := client.BatchItem{Namespace: q.namespace, Key: q.key}
	if q.isList {
		item = client.BatchItem{Namespace: q.namespace, Prefix: q.key}
	}
	batch, err := a.store.Batch(ctx, []client.BatchItem{item}, o)
	if err != nil {
		return nil, err
	}
	if entry := batch.Results[0].Entry; entry != nil {
		return []client.Entry{*entry}, nil
	}
	return batch.Results[0].Entries, nil
}

// readNames lists the keys, each cut after the first separator that follows the path. With the path pay/ and the
// separator /, the keys pay/db/url and pay/db/user give the single name pay/db/.
func (a *Adapter) readNames(ctx context.Context, q *request, o client.ReadOptions, found *snapshot) (err error) {
	var names []string
	size := 0
	separator := q.query.Get("separator")
	for entry, err := range a.store.Entries(ctx, q.namespace, client.ListOptions{ReadOptions: o, Prefix: q.key}) {
		if err != nil {
			return err
		}
		found.newestKeyRevision = max(found.newestKeyRevision, entry.Revision)
		name := q.nameOf(entry.Key)
		if at := strings.Index(strings.TrimPrefix(name, q.path), separator); separator != "" && at >= 0 {
			name = name[:len(q.path)+at+len(separator)]
		}
		if len(names) == 0 || names[len(names)-1] != name {
			names = append(names, name)
			size += len(name) + len(`"",`)
		}
		if size > replyBytesMax {
			return errReplyTooLarge
		}
		if err := q.setBufferedBytes(size); err != nil {
			return err
		}
	}
	if len(names) > 0 {
		found.body, err = json.Marshal(names)
	}
	return err
}
