package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/conclave-dev/conclave/internal/node/gate"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
)

// patchMediaType is the one form of a patch that is taken (RFC 7396).
const patchMediaType = "application/merge-patch+json"

// maxPatchAttempts is how often a patch of whatever the value is (If-Match: *)
// is tried while others write to the key.
const maxPatchAttempts = 8

// keyPatch is a patch of one key as the request wants it.
type keyPatch struct {
	call           *gate.Call
	namespace, key string
	// any stands for If-Match: *; otherwise revision is that of the tag.
	any         bool
	revision    uint64
	idempotency string
	dryRun      bool
}

// patchKey changes a JSON value by a merge patch, on the condition that it is the
// value that the client knows. The media type stays as it is.
func (h *Handler) patchKey(w http.ResponseWriter, r *http.Request, to target) error {
	if err := checkType(r.Header.Get("Content-Type"), patchMediaType); err != nil {
		w.Header().Set("Accept-Patch", patchMediaType) // RFC 5789, section 2.2
		return err
	}
	p, err := readPatch(r, to)
	if err != nil {
		return err
	}
	body, err := h.gate.ReadBody(r.Body, r.ContentLength, config.MaxValueBytes)
	if err != nil {
		return err
	}
	defer body.Release()
	ctx, cancel := to.call.StartWrite(r.Context())
	defer cancel()
	for attempt := 1; ; attempt++ {
		put, err := p.apply(ctx, body.Bytes)
		if errors.Is(err, config.ErrOutcomeUnknown) {
			return err // it may have been applied when it was sent before
		}
		if err == nil {
			// A small patch can produce a large value.
			err = body.Grow(int64(len(put.Value)))
		}
		if err != nil {
			return problem.Harmless(err)
		}
		if p.dryRun {
			return tryPut(ctx, w, to.call, put)
		}
		result, err := to.call.Put(ctx, put)
		if p.any && attempt < maxPatchAttempts && errors.Is(err, config.ErrConflict) {
			continue
		}
		if err != nil {
			return err
		}
		setStanding(w.Header(), written(result))
		w.Header()["Etag"] = []string{etag(result.Revision, formRaw)}
		putStatus(w, result)
		return nil
	}
}

// readPatch understands a PATCH.
func readPatch(r *http.Request, to target) (*keyPatch, error) {
	p := &keyPatch{call: to.call, namespace: to.namespace, key: to.name}
	var err error
	if p.idempotency, err = readIdempotencyKey(r.Header); err != nil {
		return nil, err
	}
	if p.dryRun, err = flag(to.query, "dry-run"); err != nil {
		return nil, err
	}
	if err := checkDryRun(p.dryRun, p.idempotency); err != nil {
		return nil, err
	}
	match, err := readTags(r.Header, "If-Match")
	switch {
	case err != nil:
		return nil, err
	case match == nil:
		return nil, problem.PreconditionRequired.Because("a patch needs If-Match")
	case match.any && p.idempotency != "":
		return nil, problem.Unsupported.Because("If-Match: * is not supported with Idempotency-Key; send the value's ETag")
	case len(match.tags) > 1:
		return nil, problem.Unsupported.Because("If-Match on a write takes one entity tag, not %d", len(match.tags))
	}
	p.any = match.any
	if !p.any {
		p.revision = match.tags[0].revision()
	}
	return p, nil
}

// apply returns the write that results from the patch.
func (p *keyPatch) apply(ctx context.Context, change []byte) (config.Put, error) {
	base, err := p.base(ctx)
	if err != nil {
		return config.Put{}, fmt.Errorf("patch %s/%s: %w", p.namespace, p.key, err)
	}
	value, err := p.call.MergePatch(ctx, base, change)
	if invalid := (*config.InvalidError)(nil); errors.As(err, &invalid) && invalid.What == "value" {
		return config.Put{}, problem.NotPatchable.Because("%s", invalid.Reason)
	}
	if err != nil {
		return config.Put{}, err
	}
	return config.Put{
		Namespace: p.namespace, Key: p.key, Value: value, MediaType: base.MediaType,
		If: config.IfRevision(base.ModRevision), Idempotency: p.idempotency,
	}, nil
}

// base returns the entry that the patch applies to.
func (p *keyPatch) base(ctx context.Context) (*config.Entry, error) {
	view, _, err := p.call.View(ctx, config.ReadOptions{})
	if err != nil {
		return nil, err
	}
	current, revision := view.Get(p.namespace, p.key), uint64(0)
	if current != nil {
		revision = current.ModRevision
	}
	switch {
	case current != nil && (p.any || p.revision == revision):
		return current, nil
	case !p.any && p.revision == revision:
		return nil, config.ErrNotFound
	}
	if p.idempotency != "" {
		// A patch that was applied and is sent again is for a value that is no more.
		// Of that it makes the same write as at first, which gets the same answer.
		// History keeps it for that: longer than answers, unless it has no room.
		for entry := range view.History(p.namespace, p.key, p.revision) {
			if entry.ModRevision == p.revision && !entry.Deleted() {
				return entry, nil
			}
			break
		}
		if p.revision < view.Floor(p.namespace) {
			return nil, fmt.Errorf("%w: revision %d is pruned, so the result of an earlier attempt is unknown; read the value to check",
				config.ErrOutcomeUnknown, p.revision)
		}
	}
	return nil, &config.ConflictError{Current: revision, Revision: view.Revision}
}
