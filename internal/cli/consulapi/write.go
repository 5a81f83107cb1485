package consulapi

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net/http"
	"strconv"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/pkg/client"
)

// Consul's parameter cas (check-and-set) makes a write conditional. It is the key's expected ModifyIndex, which
// is the key's revision plus one, or 0 if the key must not exist.

const (
	valueBytesMax = 2 << 20
	// deleteKeysMax limits a recursive delete to the keys that fit one transaction.
	deleteKeysMax = 1000
	// deleteRetries is how often a recursive delete starts again after a conflict.
	deleteRetries = 3
)

// write serves PUT and DELETE. If the cas condition fails, it responds with 200 and the body false.
func (a *Adapter) write(ctx context.Context, r *http.Request, q *request) (*reply, error) {
	cas, err := strconv.ParseUint(q.query.Get("cas"), 10, 64)
	recursive := r.Method == http.MethodDelete && q.query.Has("recurse")
	switch {
	case a.options.Channel != "":
		return nil, invalid("an adapter with --channel only reads; write through one without it")
	case q.release != "" && q.root != "":
		return nil, invalid("--root names a release, which can't change; write through another adapter")
	case q.root == "" && q.path == q.segment && !recursive:
		return nil, invalid("%.100q names only a namespace; write NAMESPACE/KEY, such as pay/db/url. %s", q.path, useRoot)
	case q.release != "":
		return nil, invalid("%.100q names a release, which can't change; write to %.100q instead. %s",
			q.segment, q.namespace+"/"+q.key, useRoot)
	case q.query.Has("cas") && err != nil:
		return nil, invalid("cas %.40q is not a number; send the key's ModifyIndex, or 0 to create it", q.query.Get("cas"))
	case q.query.Has("cas") && recursive:
		return nil, invalid("use cas or recurse, not both")
	case cmp.Or(q.query.Get("flags"), "0") != "0":
		return nil, invalid("Conclave stores no flags; omit the parameter flags")
	case q.isFolder() && !recursive:
		return nil, invalid("%.100q is a folder, which Conclave doesn't store; name a key in it", q.path)
	}
	value, err := bounded.Read(meteredBody{r.Body, q.caller}, valueBytesMax)
	if errors.Is(err, bounded.ErrTooLong) {
		return nil, refuse(http.StatusRequestEntityTooLarge, "the value exceeds %d MiB; split it into several keys",
			valueBytesMax>>20)
	}
	if err != nil {
		return nil, invalid("read the value: %v", err)
	}
	ctx, cancel := context.WithTimeout(ctx, a.options.Timeout)
	defer cancel()
	ctx = client.WithForceDigest(ctx, r.Header.Get("Conclave-Force"))
	switch {
	case recursive:
		err = a.deletePrefix(ctx, q)
	case r.Method == http.MethodDelete:
		err = a.deleteKey(ctx, q, cas)
	default:
		err = a.put(ctx, q, r.Header, value, cas)
	}
	if err != nil && !errors.Is(err, client.ErrChanged) {
		return nil, err
	}
	return jsonReply(err == nil), nil
}

// put writes a key. It keeps an existing key's media type, and guesses a new key's type as "conclave import"
// does. An unchanged value creates no revision, because Terraform rewrites a whole prefix for one change.
func (a *Adapter) put(ctx context.Context, q *request, header http.Header, value []byte, cas uint64) error {
	o := client.PutOptions{Type: exchange.GuessType(q.key, value), IdempotencyKey: client.NewIdempotencyKey()}
	switch {
	case cas == 1: // This asks for a key that was written at revision 0, and there is none.
		return client.ErrChanged
	case cas > 1:
		o.IfRevision = cas - 1
	default:
		o.IfAbsent = q.query.Has("cas")
	}
	old, err := a.store.Get(ctx, q.namespace, q.key, client.ReadOptions{})
	if err == nil {
		o.Type = old.Type
		if bytes.Equal(old.Value, value) && (o.IfRevision == 0 || o.IfRevision == old.Revision) {
			// A dry run writes nothing, but still checks the caller's permissions and cas.
			o.DryRun = true
			o.IdempotencyKey = ""
		}
	} else if !errors.Is(err, client.ErrNotFound) && !errors.Is(err, client.CodeForbidden) {
		return err
	}
	// A node sees only the key's media type, so it can't detect that the value came as a form.
	mistake := exchange.FormMistake(q.key, o.Type, header.Get("Content-Type"), header.Get("User-Agent"), value)
	if mistake != "" && !o.DryRun {
		if header.Get("Conclave-Force") != "true" {
			return invalid("%s: %s. %s", remedy.KeyLabel(q.key), mistake, adapterRemedies[client.CodeHarmful])
		}
		ctx = client.WithReason(ctx, remedy.ForcedMark)
	}
	_, err = a.store.Put(ctx, q.namespace, q.key, value, o)
	return err
}

// deleteKey deletes one key. It succeeds for a missing key, even with cas.
func (a *Adapter) deleteKey(ctx context.Context, q *request, cas uint64) error {
	// Try the deletion unless cas is 0 or 1, which match no existing key.
	if !q.query.Has("cas") || cas > 1 {
		o := client.DeleteOptions{IdempotencyKey: client.NewIdempotencyKey()}
		if cas > 1 {
			o.IfRevision = cas - 1
		}
		_, err := a.store.Delete(ctx, q.namespace, q.key, o)
		if errors.Is(err, client.ErrNotFound) {
			return nil
		}
		if !errors.Is(err, client.ErrChanged) {
			return err
		}
	}
	// cas doesn't match, which is a failure only if the key exists. This transaction deletes the key only if it
	// is absent. So it changes nothing, and returns ErrChanged if the key exists.
	_, err := a.store.Txn(ctx, client.Txn{
		Namespace:      q.namespace,
		IdempotencyKey: client.NewIdempotencyKey(),
		If:             []client.Condition{{Key: q.key, Exists: new(false)}},
		Then:           []client.Operation{{Op: client.OpDelete, Key: q.key}},
	})
	// A caller without the read permission learns only that cas failed.
	if cas > 1 && errors.Is(err, client.CodeForbidden) {
		return client.ErrChanged
	}
	return err
}

// deletePrefix lists the keys, and deletes them in one transaction if none has changed.
func (a *Adapter) deletePrefix(ctx context.Context, q *request) error {
	for range 1 + deleteRetries {
		txn := client.Txn{Namespace: q.namespace, IdempotencyKey: client.NewIdempotencyKey()}
		for entry, err := range a.store.Entries(ctx, q.namespace, client.ListOptions{Prefix: q.key}) {
			// The caller may have permissions on db/, but not on the prefix db. Start again with the slash.
			if narrowed := q.narrowToFolder(err); narrowed {
				return a.deletePrefix(ctx, q)
			}
			if err != nil {
				return err
			}
			if len(txn.Then) == deleteKeysMax {
				return refuse(http.StatusRequestEntityTooLarge, "%.100q has more than %d keys, and none was deleted; delete longer prefixes",
					q.path, deleteKeysMax)
			}
			txn.If = append(txn.If, client.Condition{Key: entry.Key, Revision: entry.Revision})
			txn.Then = append(txn.Then, client.Operation{Op: client.OpDelete, Key: entry.Key})
		}
		if len(txn.Then) == 0 {
			return nil
		}
		if _, err := a.store.Txn(ctx, txn); !errors.Is(err, client.ErrChanged) {
			return err
		}
	}
	return refuse(http.StatusServiceUnavailable, "the keys under %.100q keep changing, and none was deleted; stop their writers and retry", q.path)
}
