package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// renderTypes are the formats of a rendered prefix with their media types.
// Shell variables may hold bytes of any encoding, so their text has no charset.
var renderTypes = map[config.RenderFormat][]string{
	document.JSON:       {"application/json"},
	document.YAML:       {"application/yaml"},
	document.Env:        {"text/plain"},
	document.Dotenv:     {"text/plain; charset=utf-8"},
	document.EnvFile:    {"text/plain; charset=utf-8"},
	document.Properties: {"text/plain; charset=utf-8"},
}

// maxRenderEntries bounds the keys of one document.
const maxRenderEntries = 250_000

// renderParameters are the query parameters of a rendered prefix.
var renderParameters = append([]string{"prefix", "format", "names", "wait", "revision"}, readParameters...)

// renderRead is a read of a prefix as one document.
type renderRead struct {
	renderName
	permit *permit
	fresh  config.ReadOptions
	// known are the entity tags that the client has, nil without any.
	known *tagList
	wait  wait
}

// getRender serves GET and HEAD of /v1/render/{namespace}.
func (h *Handler) getRender(w http.ResponseWriter, r *http.Request, to target) error {
	read, err := readRender(r, to)
	if err != nil {
		return err
	}
	look := func(ctx context.Context, fresh config.ReadOptions) (bool, func(http.ResponseWriter) error, error) {
		return h.lookUpRender(ctx, read, fresh)
	}
	if read.wait.longest > 0 {
		scope := config.WatchPrefix(read.namespace, read.prefix)
		return h.poll(w, r, &poll{permit: to.permit, wait: read.wait, fresh: read.fresh, scope: scope, look: look})
	}
	_, reply, err := look(r.Context(), read.fresh)
	if err != nil {
		return err
	}
	return reply(w)
}

// readRender understands a request for a rendered prefix.
func readRender(r *http.Request, to target) (*renderRead, error) {
	query := to.query
	read := &renderRead{permit: to.permit, renderName: renderName{namespace: to.namespace, prefix: query.Get("prefix"), format: document.JSON}}
	if query.Has("format") {
		read.format = config.RenderFormat(query.Get("format"))
	}
	if renderTypes[read.format] == nil {
		return nil, errUnsupported.because("format %.80q is not supported; use json, yaml, env, dotenv, env-file or properties", read.format)
	}
	if err := config.CheckPrefix(read.prefix); err != nil {
		return nil, err
	}
	var err error
	if read.keepCase, err = readNames(query, read.format); err != nil {
		return nil, err
	}
	if read.fresh, err = readOptions(query); err != nil {
		return nil, err
	}
	if read.fresh.At, err = readRevision(query); err != nil {
		return nil, err
	}
	if read.known, err = readTags(r.Header, "If-None-Match"); err != nil {
		return nil, err
	}
	if read.fresh.At != 0 {
		if query.Has("wait") {
			return nil, errMalformed.because("use wait or revision, not both: a past revision never changes")
		}
		return read, nil
	}
	read.wait, err = readWait(r, query, read.known != nil)
	return read, err
}

// readNames reports whether variable names keep their letter case.
func readNames(query url.Values, format document.Format) (keepCase bool, err error) {
	switch names := query.Get("names"); {
	case !query.Has("names"):
		return false, nil
	case names != "keep" && names != "upper":
		return false, errUnsupported.because("names %.80q is not supported; use upper or keep", names)
	case !format.HasVariables():
		return false, errUnsupported.because("format %s always keeps the case; use names only with env, dotenv or env-file", format)
	default:
		return names == "keep", nil
	}
}

// lookUpRender renders the prefix as it is now, within the time that a read may
// take, and tells whether the client doesn't have the document yet. Whoever gets
// a reply calls it if the document has changed.
func (h *Handler) lookUpRender(ctx context.Context, read *renderRead, fresh config.ReadOptions) (changed bool, reply func(http.ResponseWriter) error, err error) {
	ctx, cancel := context.WithTimeout(ctx, h.ReadTimeout)
	defer cancel()
	view, standing, err := read.permit.view(ctx, fresh)
	if err != nil {
		return false, nil, fmt.Errorf("render %s/%s: %w", read.namespace, read.prefix, err)
	}
	// The level that was asked for is the one that the answer has: see poll.
	standing.Level = read.fresh.Level
	one, err := h.renders.get(ctx, read.renderName, func() ([]config.Reference, error) {
		return gather(view, read.namespace, read.prefix, standing.Revision)
	})
	if errors.Is(err, config.ErrTooLarge) {
		err = errReplyTooLarge.because("%v", err)
	}
	if err != nil {
		return false, nil, err
	}
	if read.known.includes(one.tag, true) {
		h.renders.release(one)
		tag := one.tag // the document need not stay in memory for a wait
		return false, func(w http.ResponseWriter) error {
			read.setHeader(w.Header(), standing, tag)
			w.WriteHeader(http.StatusNotModified)
			return nil
		}, nil
	}
	return true, func(w http.ResponseWriter) error {
		defer h.renders.release(one)
		read.setHeader(w.Header(), standing, one.tag)
		w.Header()["Content-Type"] = renderTypes[read.format]
		setLength(w.Header(), len(one.document))
		_, _ = w.Write(one.document) // the client may be gone; there is nobody else to tell
		return nil
	}, nil
}

func (q *renderRead) setHeader(header http.Header, standing config.Standing, tag string) {
	setStanding(header, standing)
	header["Etag"] = []string{tag}
	if q.wait.applied != "" {
		header.Set("Preference-Applied", q.wait.applied)
	}
}

// gather returns the entries under a prefix as of a revision, unless they are
// certainly more than one document holds.
func gather(view *config.View, namespace, prefix string, revision uint64) ([]config.Reference, error) {
	under, err := view.References(namespace, prefix, revision)
	if err != nil {
		return nil, err
	}
	var entries []config.Reference
	bytes := 0
	for entry := range under {
		entries = append(entries, entry)
		if bytes += len(entry.Entry().Value); bytes > config.MaxRenderBytes || len(entries) > maxRenderEntries {
			return nil, errReplyTooLarge.because("the prefix holds more than %d bytes or %d keys",
				config.MaxRenderBytes, maxRenderEntries)
		}
	}
	return entries, nil
}
