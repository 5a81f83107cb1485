package httpapi

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// maxReleaseBodyBytes limits the body of a PUT. It fits the longest prefix, escaped.
const maxReleaseBodyBytes = 4 << 10

// releaseParameters are the query parameters of reads of releases and channels. An item outside the prefix
// counts as absent; see gate/layers.go.
var releaseParameters = append([]string{"prefix"}, readParameters...)

func describeRelease(r *config.Release) client.Release {
	return client.Release{
		Name:           r.Name,
		Prefix:         r.Prefix,
		Revision:       r.Revision,
		CreateRevision: r.CreateRevision,
		Author:         r.Author,
		Keys:           r.Keys(),
		Bytes:          r.Bytes(),
		Layers:         client.LayerList(strings.Join(r.Layers.List(), "\n")),
		Time:           timeOf(r.TimeMillis),
	}
}

// listReleases serves GET of /v1/releases/{namespace}: the readable releases within the query's prefix, oldest first.
func (h *Handler) listReleases(w http.ResponseWriter, r *http.Request, to target) error {
	view, meta, err := viewFor(r, to)
	if err != nil {
		return fmt.Errorf("read the releases of %s: %w", to.namespace, err)
	}
	var list []*config.Release
	for _, release := range view.Releases(to.namespace) {
		if to.call.CanSee(to.query.Get("prefix"), gate.ReleaseExtent(release)) {
			list = append(list, release)
		}
	}
	writeList(w, meta, to.namespace, "releases", list, describeRelease)
	return nil
}

// getRelease serves GET of /v1/releases/{namespace}/{name}.
func (h *Handler) getRelease(w http.ResponseWriter, r *http.Request, to target) error {
	view, meta, err := viewFor(r, to)
	if err != nil {
		return fmt.Errorf("read the releases of %s: %w", to.namespace, err)
	}
	for _, release := range view.Releases(to.namespace) {
		if release.Name == to.name && to.call.CanSee(to.query.Get("prefix"), gate.ReleaseExtent(release)) {
			return writeJSON(w, meta, describeRelease(release))
		}
	}
	return fmt.Errorf("%w: %s in %s/%s", config.ErrNoRelease, to.name, to.namespace, to.query.Get("prefix"))
}

// putRelease creates a release from the keys under a prefix, at the body's revision or else the current one.
func (h *Handler) putRelease(w http.ResponseWriter, r *http.Request, to target) error {
	idempotency, err := readIdempotencyKey(r.Header)
	if err != nil {
		return err
	}
	var body struct {
		Prefix   string  `json:"prefix"`
		Revision *uint64 `json:"revision"`
	}
	if err := h.readJSON(r, maxReleaseBodyBytes, &body); err != nil {
		return err
	}
	release := config.MakeRelease{Namespace: to.namespace, Name: to.name, Prefix: body.Prefix, Idempotency: idempotency}
	if body.Revision != nil {
		release.Revision = *body.Revision
		if release.Revision == 0 {
			return problem.Malformed.Because("the body: revision is 0; omit it for the current revision")
		}
	}
	if err := config.CheckPrefix(body.Prefix); err != nil {
		return err
	}
	keys := batchItem{Namespace: to.namespace, Prefix: &body.Prefix}
	if err := to.call.Admit(r.Context(), []access.Need{keys.need(access.Write), keys.need(access.Read)}); err != nil {
		return err
	}
	result, err := to.call.MakeRelease(r.Context(), release)
	if err != nil {
		return err
	}
	setMetaHeaders(w.Header(), metaOfWrite(result))
	setLength(w.Header(), 0)
	w.WriteHeader(http.StatusCreated)
	return nil
}

// deleteRelease removes a release, if it is within the query's prefix.
func (h *Handler) deleteRelease(w http.ResponseWriter, r *http.Request, to target) error {
	idempotency, err := readIdempotencyKey(r.Header)
	if err != nil {
		return err
	}
	result, err := to.call.DeleteRelease(r.Context(), config.DeleteRelease{
		Namespace: to.namespace, Name: to.name, Within: to.query.Get("prefix"), Idempotency: idempotency,
	})
	if err != nil {
		return err
	}
	to.call.WarnOfLostUndo(to.name)
	setMetaHeaders(w.Header(), metaOfWrite(result))
	w.WriteHeader(http.StatusNoContent)
	return nil
}
