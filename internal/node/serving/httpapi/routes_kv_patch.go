package httpapi

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/pkg/config"
)

// patchMediaType is the only supported patch format: JSON Merge Patch (RFC 7396).
const patchMediaType = "application/merge-patch+json"

// A patch with If-Match: * pauses for a random time after a concurrent write. The limit of that time starts at
// minPatchBackoff, and doubles up to maxPatchBackoff.
const (
	minPatchBackoff = 2 * time.Millisecond
	maxPatchBackoff = 250 * time.Millisecond
)

// keyPatch is a parsed request to patch one key.
type keyPatch struct {
	call           *gate.Call
	namespace, key string
	// matchesAny is set for If-Match: *.
	matchesAny bool
	// revision is the revision in If-Match, unless matchesAny is set.
	revision    uint64
	idempotency string
	dryRun      bool
}

// patchKey applies a merge patch to a JSON value, if the value satisfies If-Match. The media type doesn't
// change.
func (h *Handler) patchKey(w http.ResponseWriter, r *http.Request, to target) error {
	if err := checkContentType(r.Header.Get("Content-Type"), patchMediaType); err != nil {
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
	// Read the value, patch it, and write the result on condition that the value hasn't changed meanwhile.
	backoff := bounded.Backoff{Min: minPatchBackoff, Max: maxPatchBackoff}
	for {
		put, err := p.buildPut(ctx, body.Bytes)
		if errors.Is(err, config.ErrOutcomeUnknown) {
			return err // An earlier request with the same idempotency key may have been applied.
		}
		if err == nil {
			// A small patch can produce a large value, so count the value against the memory limit on bodies
			// too.
			err = body.Grow(int64(len(put.Value)))
		}
		if err != nil {
			return problem.NotApplied(err)
		}
		if p.dryRun {
			return tryPut(ctx, w, to.call, put)
		}
		result, err := to.call.Put(ctx, put)
		// If-Match: * accepts any version, so after a concurrent write, patch the new value.
		maxPause := backoff.Next()
		if p.matchesAny && errors.Is(err, config.ErrConflict) && hasTimeFor(ctx, 2*maxPause) {
			time.Sleep(rand.N(maxPause))
			continue
		}
		if err != nil {
			return err
		}
		setMetaHeaders(w.Header(), metaOfWrite(result))
		w.Header()["Etag"] = []string{etag(result.Revision, formRaw)}
		writePutStatus(w, result)
		return nil
	}
}

// hasTimeFor reports whether ctx lasts for at least d. A write that its timeout interrupts has an unknown outcome,
// which is worse for the caller than a conflict.
func hasTimeFor(ctx context.Context, d time.Duration) bool {
	deadline, _ := ctx.Deadline()
	return ctx.Err() == nil && time.Until(deadline) > d
}

// readPatch parses a PATCH request's headers and query.
func readPatch(r *http.Request, to target) (*keyPatch, error) {
	p := &keyPatch{call: to.call, namespace: to.namespace, key: to.name}
	var err error
	if p.idempotency, err = readIdempotencyKey(r.Header); err != nil {
		return nil, err
	}
	if p.dryRun, err = readFlag(to.query, "dry-run"); err != nil {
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
	p.matchesAny = match.any
	if !p.matchesAny {
		p.revision = match.tags[0].revision()
	}
	return p, nil
}

// buildPut applies the patch in memory. It returns a put of the result, conditional on the patched revision.
func (p *keyPatch) buildPut(ctx context.Context, change []byte) (config.Put, error) {
	base, err := p.base(ctx)
	if err != nil {
		return config.Put{}, fmt.Errorf("patch %s/%s: %w", p.namespace, p.key, err)
	}
	value, err := p.call.MergePatch(ctx, base, change)
	if invalid, ok := errors.AsType[*config.InvalidError](err); ok && invalid.What == "value" {
		return config.Put{}, problem.NotPatchable.Because("%s", invalid.Reason)
	}
	if err != nil {
		return config.Put{}, err
	}
	return config.Put{
		Namespace:   p.namespace,
		Key:         p.key,
		Value:       value,
		MediaType:   base.MediaType,
		If:          config.IfRevision(base.ModRevision),
		Idempotency: p.idempotency,
	}, nil
}

// base returns the entry that the patch applies to.
func (p *keyPatch) base(ctx context.Context) (*config.Entry, error) {
	view, _, err := p.call.View(ctx, config.ReadOptions{})
	if err != nil {
		return nil, err
	}
	current := view.Get(p.namespace, p.key)
	var revision uint64 // It stays 0 for an absent key.
	if current != nil {
		revision = current.ModRevision
	}
	switch {
	case current != nil && (p.matchesAny || p.revision == revision):
		return current, nil
	// If-Match: "0" matches the absent key, but there is no value to patch.
	case !p.matchesAny && p.revision == revision:
		return nil, config.ErrNotFound
	}
	if p.idempotency != "" {
		// If-Match names another revision than the current one. But this may be a retry, whose first attempt
		// succeeded and so replaced that revision. Patch the old version again: that yields an identical write,
		// which the store recognizes by its idempotency key, and answers with the first result. History starts
		// at the newest version up to p.revision, so only its first entry can match.
		for entry := range view.History(p.namespace, p.key, p.revision) {
			if entry.ModRevision == p.revision && !entry.Deleted() {
				return entry, nil
			}
			break
		}
		// Floor is the oldest readable revision. History outlasts idempotency records, unless it runs out of
		// space.
		if p.revision < view.Floor(p.namespace) {
			return nil, fmt.Errorf("%w: revision %d is pruned, so the result of an earlier attempt is unknown; read the value to check",
				config.ErrOutcomeUnknown, p.revision)
		}
	}
	return nil, &config.ConflictError{Current: revision, Revision: view.Revision}
}
