package httpapi

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A render merges the keys of one or more layers (a prefix and its overlays, such as base/ and prod/) into one
// document. With the parameter key, it merges only the named files, and each file in each layer is a source:
// ?prefix=base/&overlay=prod/&key=app.yaml has the sources base/app.yaml and prod/app.yaml.

// renderParameters are the query parameters of a rendered prefix.
var renderParameters = append([]string{
	"prefix", "overlay", "key", "profile", "separator", "format", "names",
	"explain", "wait", "revision", "release", "channel",
}, readParameters...)

var varyRender = []string{"Accept-Encoding, " + optionalHeader}

// renderRead is a parsed request to render a prefix as one document, with its latest result. It implements
// polledRead.
type renderRead struct {
	// key says which document is requested: its namespace, layers and format.
	key      rendercache.Key
	readOpts config.ReadOptions
	// optional has the layers and files that the client has marked as optional by name.
	optional []string
	// ifNoneMatch holds the ETags that the client has, or nil.
	ifNoneMatch *tagList
	wait        waitRequest
	gzip        bool
	// channel is nil unless the request names a channel, which chooses the release (a named copy of the keys) to
	// render.
	channel *channelRead
	// reader holds the header Conclave-Reader, or is nil. In it, the client reports its name, and whether it has
	// accepted its last document.
	reader *readertable.Report
	// reported is set after the first render, which sends the reader's report to the leader.
	reported bool
	// result is the latest result.
	result renderResult
}

// getRender serves GET and HEAD of /v1/render/{namespace}.
func (h *Handler) getRender(w http.ResponseWriter, r *http.Request, to target) error {
	read, err := readRender(r, to)
	if err != nil {
		return err
	}
	if err := read.parseReaderHeaders(r.Header); err != nil {
		return err
	}
	if read.wait.timeout > 0 {
		return h.poll(w, r, to, read.waitOptions(to.call), read)
	}
	if _, err := read.readOnce(r.Context(), to.call, read.readOpts); err != nil {
		return err
	}
	return read.reply(w)
}

// readOnce implements polledRead. It renders the document, passes on the reader's report, and returns
// true if a long poll should end.
func (q *renderRead) readOnce(
	ctx context.Context, call *gate.Call, readOpts config.ReadOptions,
) (changed bool, err error) {
	q.result, changed, err = q.renderAndCompare(ctx, call, readOpts)
	q.sendReport(ctx, call, &q.result, err)
	return changed || q.channel.endsWait(), err
}

// reply implements polledRead. It sends the last result, or returns a 404 error for a name that matches nothing.
func (q *renderRead) reply(w http.ResponseWriter) error {
	if q.result.notFound != nil {
		return &absentError{meta: q.result.meta, etag: absentTag[0], cause: q.result.notFound}
	}
	q.send(w, q.result)
	return nil
}

// readRender parses a render request. The permission check has already validated the prefixes.
func readRender(r *http.Request, to target) (*renderRead, error) {
	query := to.query
	read := &renderRead{gzip: acceptsGzip(r)}
	// A peer that forwards a long poll may have sent the report already.
	read.reported = to.forwarded != nil && to.forwarded.Reported
	var err error
	if read.key, err = readDocumentParameters(to); err != nil {
		return nil, err
	}
	if read.key.Required, read.optional, err = readOptional(r.Header, query); err != nil {
		return nil, err
	}
	if read.channel, err = readChannel(query); err != nil {
		return nil, err
	}
	if read.readOpts, err = readOptions(query); err != nil {
		return nil, err
	}
	if read.ifNoneMatch, err = readTags(r.Header, "If-None-Match"); err != nil {
		return nil, err
	}
	// A past revision or a release never changes, so there is nothing to wait for.
	if fixed, err := readAsOf(to, &read.readOpts); fixed || err != nil {
		return read, err
	}
	read.wait, err = readWait(r, to, read.ifNoneMatch != nil)
	return read, err
}

// readDocumentParameters parses the parameters that decide a document's content, such as its layers and format.
func readDocumentParameters(to target) (key rendercache.Key, err error) {
	query := to.query
	key = renderKey(to)
	if query.Has("format") {
		key.Format = config.RenderFormat(query.Get("format"))
		if key.Format.MediaType() == "" {
			return key, problem.Unsupported.Because("format %.80q is not supported; use json, yaml, env, dotenv, env-file, properties, toml or tree",
				key.Format)
		}
	} else if key.Files == "" {
		// A prefix defaults to JSON. For files, the renderer chooses the default.
		key.Format = document.JSON
	}
	if err := readFileOptions(&key, query); err != nil {
		return key, err
	}
	key.Explain = query.Has("explain")
	if value := query.Get("explain"); key.Explain && value != "true" && value != "1" {
		return key, problem.Malformed.Because("query parameter explain is %.80q; use true or omit it", value)
	}
	key.KeepCase, err = readNames(query, key.Format)
	return key, err
}

// renderKey returns the layers and files that a request names.
func renderKey(to target) rendercache.Key {
	key := rendercache.Key{
		Namespace: to.namespace,
		Layers:    to.query.Get("prefix"),
		Files:     strings.Join(to.query["key"], rendercache.LayerSeparator),
	}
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

// absentTag is the ETag of a render with a name that matches nothing. It equals an absent key's ETag. Like the other
// ETags in this file, it is a slice of one element, ready for use in an http.Header.
var absentTag = []string{`"0"`}

// renderResult is the result of a render.
type renderResult struct {
	// doc must be released. It is nil if the client has the document, whose ETag is then tag.
	doc *rendercache.Document
	// These are the values of the headers ETag, Conclave-Keys, Conclave-Sources and Conclave-Layers.
	tag, keyCounts, sources, layers []string
	// notFound is set if a name matches nothing, and the client didn't send absentTag. The response is then 404. A
	// client that sent it gets 304, or keeps waiting for the name to match.
	notFound error
	// isPartial is set if notFound concerns a layer, or only some of the files.
	isPartial bool
	compress  bool
	meta      config.Standing
}

// renderAndCompare renders the document, and reports whether it is new to the client.
func (q *renderRead) renderAndCompare(ctx context.Context, call *gate.Call, readOpts config.ReadOptions) (
	result renderResult, changed bool, err error,
) {
	doc, meta, err := q.render(ctx, call, readOpts)
	if err != nil {
		return renderResult{meta: meta}, false, err
	}
	// Report the requested consistency, although a long poll rereads locally. gate.Wait explains why that is
	// correct.
	meta.Level = q.readOpts.Level
	if doc.Lacks(q.key.Required) && doc.Lacks(q.requiredNames(call)) {
		defer doc.Release()
		result = renderResult{tag: absentTag, keyCounts: doc.KeyCounts, layers: doc.Layers, meta: meta}
		if !q.awaitsNames() {
			result.notFound = doc.NotFoundError(q.requiredNames(call))
			result.isPartial = !doc.Absent
		}
		return result, result.notFound != nil, nil
	}
	result = renderResult{
		doc:       doc,
		keyCounts: doc.KeyCounts,
		sources:   doc.Sources,
		layers:    doc.Layers,
		compress:  q.gzip && doc.Size >= minGzipBytes,
		meta:      meta,
	}
	result.tag = q.matchingTag(doc.Plain.Tag, result.compress)
	if result.tag != nil {
		doc.Release() // A wait need not keep the document in memory.
		result.doc = nil
	}
	return result, result.doc != nil, nil
}

// requiredNames returns the names that had to match in the last render.
func (q *renderRead) requiredNames(call *gate.Call) rendercache.Names {
	if q.channel != nil {
		return q.channel.served.Required
	}
	return call.RequiredNames(q.key)
}

// awaitsNames reports whether the client knows that a name matches nothing.
func (q *renderRead) awaitsNames() bool { return q.ifNoneMatch.includes(absentTag[0], false) }

// send sends and releases the document, or answers 304.
func (q *renderRead) send(w http.ResponseWriter, result renderResult) {
	header := w.Header()
	setMetaHeaders(header, result.meta)
	header["Etag"] = result.tag
	header["Conclave-Keys"] = result.keyCounts
	header["Vary"] = varyRender
	q.channel.setHeaders(header, result.layers)
	if result.sources != nil {
		header["Conclave-Sources"] = result.sources
	}
	if q.wait.preferenceApplied != "" {
		header.Set("Preference-Applied", q.wait.preferenceApplied)
	}
	if result.doc == nil {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	defer result.doc.Release()
	encoded := &result.doc.Plain
	if result.compress {
		encoded = result.doc.Gzipped()
	}
	header["Etag"] = encoded.Tag
	header["Content-Type"] = result.doc.Type
	header["Content-Length"] = encoded.Length
	for _, warning := range result.doc.Warnings {
		if !slices.ContainsFunc(q.optional, func(name string) bool { return document.IsAbsenceWarning(warning, name) }) {
			header.Add("Conclave-Warning", warning)
		}
	}
	if encoded.Encoding != nil {
		header["Content-Encoding"] = encoded.Encoding
	}
	result.doc.Send(w, encoded.Body, func() {
		// The cache calls this if the client stalls while its memory is needed. A deadline in the past fails the
		// blocked write, and the server closes the connection short of Content-Length.
		_ = http.NewResponseController(w).SetWriteDeadline(time.Unix(1, 0))
	})
}

// needsBody implements rendercache.NeedsBody. It asks matchingTag, so that a document without a body always gets a
// 304.
func (q *renderRead) needsBody(etag string) bool {
	return q.matchingTag([]string{etag}, false /* compress */) == nil
}

// matchingTag returns the ETag for a 304, or nil if the client doesn't have the document. plain is the ETag of
// the uncompressed document, and compress says whether a full response would use gzip.
//
// The gzip form has an ETag of its own, and either ETag proves that the client has the document. But an HTTP
// cache may hold both forms, and serves the one that the 304 names. So the gzip ETag is returned only if
// compress is set.
func (q *renderRead) matchingTag(plain []string, compress bool) (tag []string) {
	if q.ifNoneMatch == nil {
		return nil
	}
	if q.ifNoneMatch.any && compress {
		return []string{rendercache.GzipTag(plain[0])}
	}
	if q.ifNoneMatch.any {
		return plain
	}
	for _, clientTag := range q.ifNoneMatch.tags {
		if !rendercache.SameContent(clientTag.opaque, plain[0]) {
			continue
		}
		tag = plain
		if compress && clientTag.opaque != plain[0] {
			return []string{clientTag.opaque}
		}
	}
	return tag
}
