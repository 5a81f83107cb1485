package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

var (
	activityParameters = append([]string{
		"namespace", "prefix", "author", "since", "until", "after", "before", "limit", "values", "wait", "events", "kind",
	}, readParameters...)
	revisionAtParameters = append([]string{"time"}, readParameters...)
)

// activityRead is a read of the activity feed, with its latest result. It implements polledRead.
type activityRead struct {
	options config.ActivityOptions
	// values adds summaries of the changed values. events adds changes of rollouts, schemas and access rules.
	values, events bool
	// bodies is the latest page. It points to no stored value, so a slow client keeps none in memory.
	bodies []client.Activity
	// next is the next page's cursor. floor, unless 0, is the revision at which history was pruned.
	next, floor uint64
	meta        config.Standing
}

// getActivity serves /v1/activity. With the parameter wait, it waits for a page that isn't empty.
func (h *Handler) getActivity(w http.ResponseWriter, r *http.Request, to target) (err error) {
	read := &activityRead{}
	if read.options, err = readActivity(to.query); err != nil {
		return err
	}
	if read.values, err = readFlag(to.query, "values"); err != nil {
		return err
	}
	if read.events, err = readFlag(to.query, "events"); err != nil {
		return err
	}
	read.events = read.events || to.query.Has("kind")
	readOpts, err := readOptions(to.query)
	if err != nil {
		return err
	}
	// Only the parameter wait starts a long poll here. Without it, the last argument makes readWait ignore
	// Prefer.
	wait, err := readWait(r, to, to.query.Has("wait"))
	if err != nil {
		return err
	}
	// Read once before polling. The read checks permissions, so a denied caller takes no watch slot.
	found, err := read.readOnce(r.Context(), to.call, readOpts)
	if err != nil {
		return err
	}
	if found || wait.timeout == 0 {
		return read.reply(w)
	}
	scopes := []config.Scope{config.WatchAll()}
	if o := read.options; o.Namespace != "" {
		scopes[0] = config.WatchPrefix(o.Namespace, o.Prefix)
		if read.events {
			scopes = append(scopes, config.WatchChannels(o.Namespace))
		}
	}
	return h.poll(w, r, to, gate.WaitOptions{Scopes: scopes, Timeout: wait.timeout, ReadOptions: readOpts}, read)
}

// readOnce implements polledRead. It reads one page, and reports whether the page is worth sending.
func (a *activityRead) readOnce(
	ctx context.Context, call *gate.Call, readOpts config.ReadOptions,
) (found bool, err error) {
	page, meta, err := call.Activity(ctx, a.options, a.events, readOpts)
	if err != nil {
		return false, fmt.Errorf("read the activity: %w", err)
	}
	summaries, err := call.Summarize(ctx, page, a.values)
	if err != nil {
		return false, err
	}
	a.options.After = max(a.options.After, meta.Revision) // The next read skips what this one saw.
	a.next = page.Next
	a.floor = page.Floor
	a.meta = meta
	a.bodies = make([]client.Activity, len(page.Revisions))
	for i := range a.bodies {
		a.bodies[i] = describeActivity(&page.Revisions[i], summaries[i])
	}
	hasMorePages := a.next != 0
	// A client that wants events must learn of pruned history now, even in an empty page. The next read would
	// start after that gap.
	mustReportGap := a.events && a.floor != 0
	return len(a.bodies) > 0 || hasMorePages || mustReportGap, nil
}

func (a *activityRead) reply(w http.ResponseWriter) error {
	out := newJSONWriter(w, a.meta, jsonMediaType)
	out.text(fmt.Sprintf(`{"revision":%d`, a.meta.Revision))
	out.array("revisions", len(a.bodies), func(i int) { out.value(a.bodies[i]) })
	if a.next != 0 {
		out.revision("next", a.next)
	}
	if a.floor != 0 {
		out.revision("floor", a.floor)
	}
	out.text("}")
	out.end()
	return nil
}

// readActivity parses the feed's filters and paging parameters.
func readActivity(query url.Values) (o config.ActivityOptions, err error) {
	o = config.ActivityOptions{Namespace: query.Get("namespace"), Prefix: query.Get("prefix"), Author: query.Get("author")}
	if query.Has("namespace") {
		if err := config.CheckNamespace(o.Namespace); err != nil {
			return o, err
		}
	}
	if query.Has("kind") {
		o.Kinds = strings.SplitN(query.Get("kind"), ",", len(client.ActivityKinds()))
	}
	for _, kind := range o.Kinds {
		if !slices.Contains(client.ActivityKinds(), kind) {
			return o, problem.Malformed.Because("kind %.80q is unknown; name each of these at most once: %s",
				kind, strings.Join(client.ActivityKinds(), ","))
		}
	}
	if o.Limit, err = readLimit(query); err != nil {
		return o, err
	}
	if o.Limit < 0 || o.Limit > config.MaxListLimit {
		return o, errBadLimit(o.Limit)
	}
	o.Limit = min(o.Limit, config.MaxTimelineLimit)
	if o.Since, err = readTime(query, "since"); err != nil {
		return o, err
	}
	if o.Until, err = readTime(query, "until"); err != nil {
		return o, err
	}
	if query.Has("after") {
		if o.After, err = readCursor("after", query.Get("after")); err != nil {
			return o, err
		}
	}
	if query.Has("before") {
		if o.Before, err = readCursor("before", query.Get("before")); err != nil {
			return o, err
		}
	}
	if query.Has("wait") {
		return o, checkActivityWait(query, o.Limit)
	}
	return o, nil
}

// checkActivityWait refuses the parameters that don't suit a long poll of the feed.
func checkActivityWait(query url.Values, limit int) error {
	hasEnd := query.Has("before") || query.Has("until")
	if !query.Has("after") || hasEnd {
		return problem.Malformed.Because("wait needs after, the revision of your last reply, and takes neither before nor until")
	}
	// A request for a larger page holds one of a few permits while it runs, and must not keep it during a long
	// wait.
	if limit > config.DefaultListLimit {
		return problem.Unsupported.Because("with wait, limit must be at most %d", config.DefaultListLimit)
	}
	return nil
}

// readTime parses an RFC 3339 parameter. It returns the zero time if the parameter is absent.
func readTime(query url.Values, name string) (time.Time, error) {
	if !query.Has(name) {
		return time.Time{}, nil
	}
	t, err := time.Parse(time.RFC3339, query.Get(name))
	if err != nil || t.Unix() < 0 {
		return t, problem.Malformed.Because("%s %.80q is not an RFC 3339 time from 1970 on, such as 2026-01-31T10:30:00Z; write + as %%2B",
			name, query.Get(name))
	}
	return t, nil
}

// timeOf converts milliseconds since 1970 to a time in UTC.
func timeOf(millis uint64) time.Time { return time.UnixMilli(int64(millis)).UTC() }

// formatMillis formats milliseconds since 1970 as JSON encodes their time.
func formatMillis(millis uint64) string { return timeOf(millis).Format(time.RFC3339Nano) }

// changeName says what happens to a key between two entries, either of which may be nil.
func changeName(before, after *config.Entry) string {
	switch {
	case before == nil && after != nil:
		return "created"
	case after == nil:
		return "deleted"
	}
	return "modified"
}

func describeActivity(r *config.ActiveRevision, summaries []gate.ChangeSummary) client.Activity {
	body := client.Activity{
		Revision:  r.Number,
		Namespace: r.Namespace,
		Time:      timeOf(r.TimeMillis),
		Author:    r.Author,
		Reason:    r.Reason,
		Changed:   r.Changed,
		Changes:   []client.KeyChange{},
	}
	if e := r.Event; len(e.Kinds) > 0 {
		body.Reason = cmp.Or(r.Reason, e.Cause)
		body.Event = &client.ActivityEvent{
			Kinds:   e.Kinds,
			Text:    describeEvent(e),
			Prefix:  e.Prefix,
			Channel: e.Channel,
			Release: e.Release,
			Stable:  e.Stable,
			Rollout: e.Rollout,
		}
	}
	for i, c := range r.Changes {
		s := summaries[i]
		change := client.KeyChange{
			Key:           c.Key,
			Change:        changeName(c.Before, c.After),
			Sensitive:     s.Sensitive,
			Before:        s.Before,
			After:         s.After,
			ChangedFields: s.ChangedFields,
		}
		for _, field := range s.Fields {
			change.Fields = append(change.Fields, client.FieldChange(field))
		}
		body.Changes = append(body.Changes, change)
	}
	return body
}

// describeEvent returns the sentence that the console, the log and webhooks show.
func describeEvent(e config.Event) string {
	if e.Policy == "" {
		return describeKinds(e)
	}
	text := fmt.Sprintf("policy of channel %s: %s", e.Channel, e.Policy)
	e.Kinds = slices.DeleteFunc(slices.Clone(e.Kinds), func(kind string) bool { return kind == "policy" })
	if len(e.Kinds) > 0 {
		text += "; " + describeKinds(e)
	}
	return text
}

// describeKinds describes an event whose kinds don't include "policy".
func describeKinds(e config.Event) string {
	var parts []string
	for _, kind := range e.Kinds {
		switch kind {
		case "access":
			return "the access rules changed"
		case "schema":
			return fmt.Sprintf("the schema of prefix %q changed", e.Prefix)
		case "held":
			return fmt.Sprintf("channel %s is held, and serves no release", e.Channel)
		case "waiting":
			parts = append(parts, "waits for approval")
		case "started":
			parts = append(parts, "began its rollout")
		case "retried":
			parts = append(parts, "is a retry")
		case "completed":
			parts = append(parts, "became stable")
		default:
			parts = append(parts, "was "+kind)
		}
	}
	text := fmt.Sprintf("channel %s: release %s %s", e.Channel, e.Release, strings.Join(parts, " and "))
	// After a withdrawal or an undo, readers return to the stable release.
	if last := e.Kinds[len(e.Kinds)-1]; e.Stable != "" && (last == "withdrawn" || last == "undone") {
		text += "; readers get " + e.Stable
	}
	return text
}

// getRevisionAt serves /v1/revision-at/{namespace}.
func (h *Handler) getRevisionAt(w http.ResponseWriter, r *http.Request, to target) error {
	if !to.query.Has("time") {
		return problem.Malformed.Because("time is missing; give an RFC 3339 time")
	}
	t, err := readTime(to.query, "time")
	if err != nil {
		return err
	}
	readOpts, err := readOptions(to.query)
	if err != nil {
		return err
	}
	revision, meta, err := to.call.RevisionIn(r.Context(), to.namespace, t, readOpts)
	if err != nil {
		return err
	}
	return writeJSON(w, meta, map[string]uint64{"revision": revision})
}
