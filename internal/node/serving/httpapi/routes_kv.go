package httpapi

import (
	"context"
	"net/http"
	"strconv"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/pkg/config"
)

// keyRead is a parsed request to read one key, with its latest result. It implements polledRead.
type keyRead struct {
	namespace, key string
	// wantsEnvelope (?meta=1) and the Accept header choose the representation.
	wantsEnvelope bool
	accept        []string
	readOpts      config.ReadOptions
	// ifNoneMatch holds the ETags that the client has, or nil.
	ifNoneMatch *tagList
	wait        waitRequest
	// entry is the latest result, or nil if the key is absent.
	entry *config.Entry
	// meta holds that result's revision, consistency and staleness.
	meta config.Standing
}

// keyParameters are the query parameters of a read of one key.
var keyParameters = append([]string{"meta", "wait", "revision", "release"}, readParameters...)

// getKey serves GET and HEAD of /v1/kv/{namespace}/{key}.
func (h *Handler) getKey(w http.ResponseWriter, r *http.Request, to target) error {
	read, err := parseKeyRead(r, to)
	if err != nil {
		return err
	}
	if read.wait.timeout > 0 {
		scopes := []config.Scope{config.WatchKey(to.namespace, to.name)}
		// Only this copy goes to the heap, which saves a plain read its largest allocation.
		polled := read
		return h.poll(w, r, to,
			gate.WaitOptions{Scopes: scopes, Timeout: read.wait.timeout, ReadOptions: read.readOpts}, &polled)
	}
	if read.entry, read.meta, err = to.call.Get(r.Context(), to.namespace, to.name, read.readOpts); err != nil {
		return err
	}
	return read.reply(w)
}

// readOnce implements polledRead. It reads the key, and reports whether the result is new to the client.
func (k *keyRead) readOnce(
	ctx context.Context, call *gate.Call, readOpts config.ReadOptions,
) (changed bool, err error) {
	k.entry, k.meta, err = call.Get(ctx, k.namespace, k.key, readOpts)
	_, changed = k.changed(k.entry)
	return changed, err
}

// parseKeyRead parses a GET or HEAD request for a key.
func parseKeyRead(r *http.Request, to target) (keyRead, error) {
	read := keyRead{namespace: to.namespace, key: to.name, accept: r.Header["Accept"]}
	var err error
	if read.wantsEnvelope, err = readFlag(to.query, "meta"); err != nil {
		return read, err
	}
	if read.readOpts, err = readOptions(to.query); err != nil {
		return read, err
	}
	if read.ifNoneMatch, err = readTags(r.Header, "If-None-Match"); err != nil {
		return read, err
	}
	// A past revision or a release never changes, so there is nothing to wait for.
	if fixed, err := readAsOf(to, &read.readOpts); fixed || err != nil {
		return read, err
	}
	read.wait, err = readWait(r, to, read.ifNoneMatch != nil)
	return read, err
}

// changed returns an entry's ETag, and reports whether it is new to the client. entry is nil for an absent key.
func (k *keyRead) changed(entry *config.Entry) (tag string, changed bool) {
	revision := uint64(0)
	if entry != nil {
		revision = entry.ModRevision
	}
	tag = etag(revision, k.form(entry))
	return tag, !k.ifNoneMatch.includes(tag, entry != nil)
}

// reply sends the entry, or 304 if the client is up to date. Otherwise the key is absent, and reply returns an
// absentError.
func (k *keyRead) reply(w http.ResponseWriter) error {
	entry, meta := k.entry, k.meta
	// Report the requested consistency, although a long poll rereads locally. gate.Wait explains why that is
	// correct.
	meta.Level = k.readOpts.Level
	tag, changed := k.changed(entry)
	header := w.Header()
	header["Vary"] = varyAccept
	if changed && entry == nil {
		return &absentError{meta: meta, etag: tag}
	}
	setMetaHeaders(header, meta)
	header["Etag"] = []string{tag}
	if k.wait.preferenceApplied != "" {
		header.Set("Preference-Applied", k.wait.preferenceApplied)
	}
	if !changed {
		w.WriteHeader(http.StatusNotModified)
		return nil
	}
	if entry.Author != "" {
		header["Conclave-Author"] = []string{entry.Author}
	}
	k.write(w, entry, meta)
	return nil
}

// putKey writes a value.
func (h *Handler) putKey(w http.ResponseWriter, r *http.Request, to target) error {
	put := config.Put{Namespace: to.namespace, Key: to.name, MediaType: r.Header.Get("Content-Type")}
	var err error
	if put.If, err = readPrecondition(r.Header); err != nil {
		return err
	}
	if put.Idempotency, err = readIdempotencyKey(r.Header); err != nil {
		return err
	}
	if put.MediaType != "" {
		// Check this before reading the body, which may be large.
		if err := config.CheckMediaType(put.MediaType); err != nil {
			return err
		}
	}
	dryRun, err := readFlag(to.query, "dry-run")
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
	_, prefersKeep := preference(r, "keep-type")
	ctx, cancel := to.call.StartWrite(r.Context())
	defer cancel()
	mediaType, err := to.call.ResolveMediaType(ctx, put, prefersKeep)
	if err != nil {
		return problem.NotApplied(err)
	}

	if dryRun {
		put.MediaType = mediaType
		return tryPut(ctx, w, to.call, put)
	}
	result, err := to.call.PutAs(ctx, put, prefersKeep, mediaType)
	if err != nil {
		return err
	}
	switch {
	case mediaType != put.MediaType:
	case result.Created():
		warnOfUntypedValue(w.Header(), put, prefersKeep)
	default:
		to.call.WarnOfEarlierType(ctx, put, prefersKeep, result.Revision)
	}
	setMetaHeaders(w.Header(), metaOfWrite(result))
	w.Header()["Etag"] = []string{etag(result.Revision, formRaw)}
	writePutStatus(w, result)
	return nil
}

// tryPut serves the dry run of a put. The response has no ETag, because no revision is created.
func tryPut(ctx context.Context, w http.ResponseWriter, call *gate.Call, put config.Put) error {
	result, err := call.TryPut(ctx, put)
	if err != nil {
		return err
	}
	setMetaHeaders(w.Header(), metaOfWrite(result))
	w.Header()["Conclave-Dry-Run"] = dryRunOn
	writePutStatus(w, result)
	return nil
}

// writePutStatus responds with 201 if the put created the key, and otherwise with 200.
func writePutStatus(w http.ResponseWriter, result config.Result) {
	w.Header().Set("Content-Length", "0")
	if result.Created() {
		w.WriteHeader(http.StatusCreated)
	} else {
		w.WriteHeader(http.StatusOK)
	}
}

// deleteKey removes a key.
func (h *Handler) deleteKey(w http.ResponseWriter, r *http.Request, to target) error {
	condition, err := readPrecondition(r.Header)
	if err != nil {
		return err
	}
	idempotency, err := readIdempotencyKey(r.Header)
	if err != nil {
		return err
	}
	result, err := to.call.Delete(r.Context(), config.Delete{
		Namespace:   to.namespace,
		Key:         to.name,
		If:          condition,
		Idempotency: idempotency,
	})
	if err != nil {
		return err
	}
	setMetaHeaders(w.Header(), metaOfWrite(result))
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// metaOfWrite returns the read metadata for a write's response. The write was replicated, so it is linearizable
// and had a leader.
func metaOfWrite(result config.Result) config.Standing {
	return config.Standing{Revision: result.Revision, Level: config.Linear, LeaderKnown: true}
}

// setLength sets the Content-Length header.
func setLength(header http.Header, length int) {
	header["Content-Length"] = []string{strconv.Itoa(length)}
}
