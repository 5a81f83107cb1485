package httpapi

import (
	"fmt"
	"net/http"
	"time"

	"github.com/conclave-dev/conclave/internal/node/gate"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// maxReleaseBodyBytes has room for the longest prefix, all of it escaped.
const maxReleaseBodyBytes = 4 << 10

// releaseParameters includes prefix. A release outside it counts as absent; see gate/layers.go.
var releaseParameters = append([]string{"prefix"}, readParameters...)

type releaseBody struct {
	Name           string   `json:"name"`
	Prefix         string   `json:"prefix"`
	Revision       uint64   `json:"revision"`
	CreateRevision uint64   `json:"createRevision"`
	Time           string   `json:"time"`
	By             string   `json:"by,omitempty"`
	Keys           int      `json:"keys"`
	Bytes          int64    `json:"bytes"`
	Layers         []string `json:"layers,omitempty"`
}

func describeRelease(r *config.Release) releaseBody {
	return releaseBody{
		Name: r.Name, Prefix: r.Prefix, Revision: r.Revision, CreateRevision: r.CreateRevision,
		By: r.Author, Keys: r.Keys(), Bytes: r.Bytes(), Layers: r.Layers.List(),
		Time: time.UnixMilli(int64(r.TimeMillis)).UTC().Format(time.RFC3339Nano),
	}
}

// visibleReleases returns the readable releases within the query's prefix, oldest first.
func visibleReleases(r *http.Request, to target) ([]*config.Release, config.Standing, error) {
	view, standing, err := viewFor(r, to)
	if err != nil {
		return nil, standing, fmt.Errorf("read the releases of %s: %w", to.namespace, err)
	}
	var list []*config.Release
	for _, one := range view.Releases(to.namespace) {
		if to.call.Sees(to.query.Get("prefix"), gate.ReleaseExtent(one)) {
			list = append(list, one)
		}
	}
	return list, standing, nil
}

func (h *Handler) listReleases(w http.ResponseWriter, r *http.Request, to target) error {
	list, standing, err := visibleReleases(r, to)
	if err != nil {
		return err
	}
	writeList(w, standing, to.namespace, "releases", list, describeRelease)
	return nil
}

func (h *Handler) getRelease(w http.ResponseWriter, r *http.Request, to target) error {
	list, standing, err := visibleReleases(r, to)
	if err != nil {
		return err
	}
	for _, one := range list {
		if one.Name == to.name {
			return writeJSON(w, standing, describeRelease(one))
		}
	}
	return fmt.Errorf("%w: %s in %s/%s", config.ErrNoRelease, to.name, to.namespace, to.query.Get("prefix"))
}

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
	setStanding(w.Header(), written(result))
	setLength(w.Header(), 0)
	w.WriteHeader(http.StatusCreated)
	return nil
}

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
	setStanding(w.Header(), written(result))
	w.WriteHeader(http.StatusNoContent)
	return nil
}
