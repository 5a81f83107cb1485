package httpapi

import (
	"context"
	"net/http"
	"slices"
	"strconv"

	"github.com/conclave-dev/conclave/internal/node/gate"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
)

// keyRead is a read of one key as the request wants it.
type keyRead struct {
	namespace, key string
	// meta and accept choose the representation.
	meta   bool
	accept []string
	fresh  config.ReadOptions
	// known are the entity tags that the client has, nil without any.
	known *tagList
	wait  wait
	// entry and standing are the last result. entry is nil if the key is absent.
	entry    *config.Entry
	standing config.Standing
}

// keyParameters are the query parameters of a read of one key.
var keyParameters = append([]string{"meta", "wait", "revision", "release"}, readParameters...)

// getKey serves GET and HEAD of /v1/kv/{namespace}/{key}.
func (h *Handler) getKey(w http.ResponseWriter, r *http.Request, to target) error {
	read, err := readKeyRead(r, to)
	if err != nil {
		return err
	}
	if read.wait.longest > 0 {
		scopes := []config.Scope{config.WatchKey(to.namespace, to.name)}
		return h.poll(w, r, to, gate.WaitOptions{Scopes: scopes, Longest: read.wait.longest, Fresh: read.fresh}, read)
	}
	if read.entry, read.standing, err = to.call.Get(r.Context(), to.namespace, to.name, read.fresh); err != nil {
		return err
	}
	return read.reply(w)
}

func (k *keyRead) look(ctx context.Context, call *gate.Call, fresh config.ReadOptions) (changed bool, err error) {
	k.entry, k.standing, err = call.Get(ctx, k.namespace, k.key, fresh)
	_, changed = k.changed(k.entry)
	return changed, err
}

// readKeyRead understands a GET or HEAD.
func readKeyRead(r *http.Request, to target) (*keyRead, error) {
	read := &keyRead{namespace: to.namespace, key: to.name, accept: r.Header["Accept"]}
	var err error
	if read.meta, err = flag(to.query, "meta"); err != nil {
		return nil, err
	}
	if read.fresh, err = readOptions(to.query); err != nil {
		return nil, err
	}
	if read.known, err = readTags(r.Header, "If-None-Match"); err != nil {
		return nil, err
	}
	if fixed, err := readAsOf(to, &read.fresh); fixed || err != nil {
		return read, err
	}
	read.wait, err = readWait(r, to, read.known != nil)
	return read, err
}

// changed tells whether the client doesn't have this entry, or its absence,
// yet, and returns the entity tag.
func (k *keyRead) changed(entry *config.Entry) (tag string, changed bool) {
	revision := uint64(0)
	if entry != nil {
		revision = entry.ModRevision
	}
	tag = etag(revision, k.form(entry))
	return tag, !k.known.includes(tag, entry != nil)
}

// reply answers with the entry, or with 304 when the client has it, or with
// the error that says that there is none.
func (k *keyRead) reply(w http.ResponseWriter) error {
	entry, standing := k.entry, k.standing
	standing.Level = k.fresh.Level // A wait keeps the requested level; see gate.Wait.
	tag, changed := k.changed(entry)
	header := w.Header()
	header["Vary"] = varyAccept
	if changed && entry == nil {
		return &absentError{standing: standing, etag: tag}
	}
	setStanding(header, standing)
	header["Etag"] = []string{tag}
	if k.wait.applied != "" {
		header.Set("Preference-Applied", k.wait.applied)
	}
	if !changed {
		w.WriteHeader(http.StatusNotModified)
		return nil
	}
	if entry.Author != "" {
		header["Conclave-Author"] = []string{entry.Author}
	}
	k.write(w, entry, standing)
	return nil
}

// putKey writes a value.
func (h *Handler) putKey(w http.ResponseWriter, r *http.Request, to target) error {
	put := config.Put{Namespace: to.namespace, Key: to.name, MediaType: r.Header.Get("Content-Type")}
	var err error
	if put.If, err = precondition(r.Header); err != nil {
		return err
	}
	if put.Idempotency, err = readIdempotencyKey(r.Header); err != nil {
		return err
	}
	if put.MediaType != "" {
		// Before the body, which may be long.
		if err := config.CheckMediaType(put.MediaType); err != nil {
			return err
		}
	}
	dryRun, err := flag(to.query, "dry-run")
	if err != nil {
		return err
	}
	if err := checkDryRun(dryRun, put.Idempotency); err != nil {
		return err
	}
	body, err := h.gate.ReadBody(r.Body, r.ContentLength, config.MaxValueBytes)
	if err != nil {
		return err
	}
	defer body.Release()
	put.Value = body.Bytes
	if slices.Contains(r.Header["Prefer"], "keep-type") {
		if put.MediaType, err = to.call.KeptType(r.Context(), put); err != nil {
			return problem.Harmless(err)
		}
	}

	if dryRun {
		return tryPut(r.Context(), w, to.call, put)
	}
	result, err := to.call.Put(r.Context(), put)
	if err != nil {
		return err
	}
	setStanding(w.Header(), written(result))
	w.Header()["Etag"] = []string{etag(result.Revision, formRaw)}
	putStatus(w, result)
	return nil
}

// tryPut answers as the put would be answered now, and puts nothing. There is no
// revision that an entity tag could be of.
func tryPut(ctx context.Context, w http.ResponseWriter, call *gate.Call, put config.Put) error {
	result, err := call.TryPut(ctx, put)
	if err != nil {
		return err
	}
	setStanding(w.Header(), written(result))
	w.Header()["Conclave-Dry-Run"] = dryRunOn
	putStatus(w, result)
	return nil
}

// putStatus tells whether the key was made.
func putStatus(w http.ResponseWriter, result config.Result) {
	w.Header().Set("Content-Length", "0")
	if result.Created() {
		w.WriteHeader(http.StatusCreated)
	} else {
		w.WriteHeader(http.StatusOK)
	}
}

// deleteKey removes a key.
func (h *Handler) deleteKey(w http.ResponseWriter, r *http.Request, to target) error {
	condition, err := precondition(r.Header)
	if err != nil {
		return err
	}
	idempotency, err := readIdempotencyKey(r.Header)
	if err != nil {
		return err
	}
	result, err := to.call.Delete(r.Context(), config.Delete{Namespace: to.namespace, Key: to.name, If: condition, Idempotency: idempotency})
	if err != nil {
		return err
	}
	setStanding(w.Header(), written(result))
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// written is the standing of the answer to a write, which was replicated and
// so had a leader.
func written(result config.Result) config.Standing {
	return config.Standing{Revision: result.Revision, Level: config.Linear, LeaderKnown: true}
}

// setLength sets the length of the body to come.
func setLength(header http.Header, length int) {
	header["Content-Length"] = []string{strconv.Itoa(length)}
}
