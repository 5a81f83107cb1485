package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/gate"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rendercache"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// renderParameters are the query parameters of a rendered prefix.
var renderParameters = append([]string{
	"prefix", "overlay", "key", "profile", "separator", "format", "names", "explain", "wait", "revision", "release", "channel",
}, readParameters...)

// renderRead is a read of a prefix as one document.
type renderRead struct {
	rendercache.Key
	fresh config.ReadOptions
	// known are the entity tags that the client has, nil without any.
	known *tagList
	wait  wait
	gzip  bool
	// channel is nil unless the render reads through one.
	channel *channelRead
	// reader is nil without Conclave-Reader. reported is set after the first render.
	reader   *readertable.Report
	reported bool
	// found is the last result.
	found foundRender
}

// getRender serves GET and HEAD of /v1/render/{namespace}.
func (h *Handler) getRender(w http.ResponseWriter, r *http.Request, to target) error {
	read, err := readRender(r, to)
	if err != nil {
		return err
	}
	if err := read.readReader(r.Header); err != nil {
		return err
	}
	if read.wait.longest > 0 {
		return h.poll(w, r, to, read.waitOptions(to.call), read)
	}
	if _, err := read.look(r.Context(), to.call, read.fresh); err != nil {
		return err
	}
	return read.reply(w)
}

func (q *renderRead) look(ctx context.Context, call *gate.Call, fresh config.ReadOptions) (changed bool, err error) {
	q.found, changed, err = q.find(ctx, call, fresh)
	q.report(ctx, call, &q.found, err)
	return changed || q.channel.endsWait(), err
}

func (q *renderRead) reply(w http.ResponseWriter) error {
	if q.found.missing {
		return &absentError{standing: q.found.standing, etag: absentTag[0], what: fmt.Errorf(
			"%w: no layer has the file (looked for %.1024q); write it, or correct key, prefix and overlay", config.ErrNotFound, clipKeys(q.Sources()))}
	}
	q.send(w, q.found)
	return nil
}

// readRender understands a request for a rendered prefix. The guard has checked the prefixes.
func readRender(r *http.Request, to target) (*renderRead, error) {
	query := to.query
	read := &renderRead{gzip: acceptsGzip(r)}
	read.reported = to.forwarded != nil && to.forwarded.Reported
	read.Key = renderKey(to)
	if read.Files == "" {
		read.Format = document.JSON
	}
	if query.Has("format") {
		read.Format = config.RenderFormat(query.Get("format"))
	}
	if query.Has("format") && read.Format.MediaType() == "" {
		return nil, problem.Unsupported.Because("format %.80q is not supported; use json, yaml, env, dotenv, env-file, properties, toml or tree", read.Format)
	}
	if err := readFileOptions(&read.Key, query); err != nil {
		return nil, err
	}
	read.Explain = query.Has("explain")
	if read.Explain && query.Get("explain") != "true" && query.Get("explain") != "1" {
		return nil, problem.Malformed.Because("query parameter explain is %.80q; use true or omit it", query.Get("explain"))
	}
	var err error
	if read.KeepCase, err = readNames(query, read.Format); err != nil {
		return nil, err
	}
	if read.channel, err = readChannel(query); err != nil {
		return nil, err
	}
	if read.fresh, err = readOptions(query); err != nil {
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

// renderKey returns the layers and files that a request names.
func renderKey(to target) rendercache.Key {
	key := rendercache.Key{Namespace: to.namespace, Layers: to.query.Get("prefix"), Files: strings.Join(to.query["key"], rendercache.LayerSeparator)}
	for _, overlay := range to.query["overlay"] {
		key.Layers += rendercache.LayerSeparator + overlay
	}
	return key
}

// readFileOptions reads the parameters that apply only to files.
func readFileOptions(key *rendercache.Key, query url.Values) error {
	for _, name := range []string{"profile", "separator"} {
		switch {
		case !query.Has(name):
		case query.Get(name) == "": // usually a script's unset variable
			return problem.Malformed.Because("query parameter %s is empty; give it a value or omit it", name)
		case key.Files == "" && key.Format != document.Tree:
			return problem.Unsupported.Because("query parameter %s applies only to files; add key, or use the format tree", name)
		}
	}
	if key.Files == "" && key.Format == document.TOML {
		return problem.Unsupported.Because("format toml applies only to files; add key")
	}
	key.Profile = query.Get("profile")
	key.Separator = query.Get("separator")
	if key.Profile == "" && key.Separator == "" {
		return nil
	}
	return key.FileOptions().Check()
}

// clipKeys shortens a list for a message.
func clipKeys(keys []string) []string {
	if len(keys) > document.MaxFileKeys {
		return append(keys[:document.MaxFileKeys], "...")
	}
	return keys
}

// readNames reports whether variable names keep their letter case.
func readNames(query url.Values, format document.Format) (keepCase bool, err error) {
	switch names := query.Get("names"); {
	case !query.Has("names"):
		return false, nil
	case names != "keep" && names != "upper":
		return false, problem.Unsupported.Because("names %.80q is not supported; use upper or keep", names)
	case format != "" && !format.HasVariables():
		return false, problem.Unsupported.Because("format %s always keeps the case; use names only with env, dotenv or env-file", format)
	default:
		return names == "keep", nil
	}
}

// absentTag is the ETag of a file that no layer has, as of an absent key.
var absentTag = []string{`"0"`}

// foundRender is the result of a render.
type foundRender struct {
	// doc must be released. It is nil if the client has the document, whose ETag is then tag.
	doc                     *rendercache.Document
	tag, keyCounts, sources []string
	// missing is set if no source exists, and the client doesn't know that yet.
	missing  bool
	compress bool
	standing config.Standing
}

// find renders the document, and reports whether it is new to the client.
func (q *renderRead) find(ctx context.Context, call *gate.Call, fresh config.ReadOptions) (found foundRender, changed bool, err error) {
	doc, standing, err := q.render(ctx, call, fresh)
	if err != nil {
		return foundRender{standing: standing}, false, err
	}
	standing.Level = q.fresh.Level // A wait keeps the requested level; see gate.Wait.
	if doc.Absent {
		defer doc.Release()
		found = foundRender{tag: absentTag, keyCounts: doc.KeyCounts, missing: !q.known.includes(absentTag[0], false), standing: standing}
		return found, found.missing, nil
	}
	found = foundRender{doc: doc, keyCounts: doc.KeyCounts, sources: doc.Sources, compress: q.gzip && len(doc.Plain.Body) >= minGzipBytes, standing: standing}
	found.tag = q.knownTag(doc.Plain.Tag, found.compress)
	if found.tag != nil {
		doc.Release() // A wait need not keep the document in memory.
		found.doc = nil
	}
	return found, found.doc != nil, nil
}

// send sends and releases the document, or answers 304.
func (q *renderRead) send(w http.ResponseWriter, found foundRender) {
	header := w.Header()
	setStanding(header, found.standing)
	header["Etag"], header["Conclave-Keys"], header["Vary"] = found.tag, found.keyCounts, varyEncoding
	q.channel.setHeaders(header)
	if found.sources != nil {
		header["Conclave-Sources"] = found.sources
	}
	if q.wait.applied != "" {
		header.Set("Preference-Applied", q.wait.applied)
	}
	if found.doc == nil {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	defer found.doc.Release()
	encoded := &found.doc.Plain
	if found.compress {
		encoded = found.doc.Gzipped()
	}
	header["Etag"], header["Content-Type"], header["Content-Length"] = encoded.Tag, found.doc.Type, encoded.Length
	for _, warning := range found.doc.Warnings {
		header.Add("Conclave-Warning", warning)
	}
	if encoded.Encoding != nil {
		header["Content-Encoding"] = encoded.Encoding
	}
	found.doc.Send(w, encoded.Body, func() {
		// The blocked write fails, and the server closes the connection short of Content-Length.
		_ = http.NewResponseController(w).SetWriteDeadline(time.Unix(1, 0))
	})
}

// knownTag returns the ETag of a 304, or nil if the client has the document in no
// encoding. A cache serves its copy with that tag, so the client must accept it.
func (q *renderRead) knownTag(plain []string, compress bool) (tag []string) {
	if q.known == nil {
		return nil
	}
	if q.known.any && compress {
		return []string{rendercache.GzipTag(plain[0])}
	}
	if q.known.any {
		return plain
	}
	for _, known := range q.known.tags {
		if !rendercache.SameContent(known.opaque, plain[0]) {
			continue
		}
		tag = plain
		if compress && known.opaque != plain[0] {
			return []string{known.opaque}
		}
	}
	return tag
}
