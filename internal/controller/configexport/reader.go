package configexport

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	store "github.com/conclave-dev/conclave/pkg/client"
)

const (
	// verdictGrace is how much later than planned a pass may repeat the verdict of the one before.
	verdictGrace = 10 * time.Second
	// leaveTimeout bounds the last report of an export that stops reading.
	leaveTimeout = 2 * time.Second
)

// reader is an export as a reader of its channel. It is what a pass leaves for the next, and the
// operator can do without it.
type reader struct {
	// request identifies what the export reads. The leader keeps a row for each.
	request string
	source  source
	// level is the store's feature level at the last report.
	level int
	// verdict may be repeated until it expires.
	verdict store.Verdict
	expires time.Time
	// refusals holds, by a trial's name, why the API server refused one of its objects.
	refusals map[string]string
}

// remember keeps a verdict for the pass that is planned for the given time.
func (r *reader) remember(verdict store.Verdict, nextPass time.Time) {
	r.verdict = verdict
	r.expires = nextPass.Add(verdictGrace)
}

func (r *reader) leaving() store.Verdict {
	return store.Verdict{ETag: r.verdict.ETag, State: store.ReaderLeaving, Facts: store.ReaderFacts{Kind: store.KindExport}}
}

// readers has a reader for each export that reports. The zero value is empty.
type readers struct {
	byExport sync.Map
}

// join returns an export's reader. If that was reading something else, it leaves, and a new one begins.
func (all *readers) join(ctx context.Context, export client.ObjectKey, request string, through source) *reader {
	stored, _ := all.byExport.Load(export)
	r, known := stored.(*reader)
	if !known || r.request != request {
		all.leave(ctx, export)
		r = &reader{request: request}
		all.byExport.Store(export, r)
	}
	r.source = through
	return r
}

// leave tells the leader that an export has stopped reporting. If that fails, the export falls silent.
func (all *readers) leave(ctx context.Context, export client.ObjectKey) {
	all.sendLastReport(ctx, export, store.ReaderFacts{Kind: store.KindExport})
}

// leaveForGood is leave for a deleted export, whose return no rollout needs to wait for.
func (all *readers) leaveForGood(ctx context.Context, export client.ObjectKey) {
	all.sendLastReport(ctx, export, store.ReaderFacts{Kind: store.KindExport, Deleted: true})
}

func (all *readers) sendLastReport(ctx context.Context, export client.ObjectKey, facts store.ReaderFacts) {
	stored, _ := all.byExport.LoadAndDelete(export)
	r, known := stored.(*reader)
	if !known {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	verdict := r.leaving()
	verdict.Facts = facts.AtLevel(r.level)
	_, _ = r.source.report(ctx, verdict)
}

// askChannel learns what the channel gives the export. The only way to ask is a report, so it
// repeats the verdict of the last pass, or sends the greeting if that verdict is outdated.
func (p *pass) askChannel(ctx context.Context, g *group, o *observed, greeting store.Verdict) {
	l := p.link(o)
	spec := &o.export.Spec
	request := fmt.Sprint(spec.Cluster, spec.Source.Namespace, renderOptions(spec))
	l.reader = p.readers.join(ctx, o.key(), request, l.source)
	l.reader.level = int(o.level)
	o.rollout.refusals = l.reader.refusals
	if o.now.Before(l.reader.expires) && trial.MayRepeat(l.reader.verdict, o.export.Name, g.workloads) {
		o.rollout.sent = l.reader.verdict
	} else {
		o.rollout.sent = greeting
	}
	o.rollout.sent.Facts = o.rollout.sent.Facts.AtLevel(int(o.level)) // A restore may have lowered the level.

	reply, err := l.source.report(store.WithSensitive(ctx, &l.seen), o.rollout.sent)
	switch {
	case errors.Is(err, store.CodeNotFound) || errors.Is(err, store.CodeRenderConflict):
		// The leader selects no reader for which the candidate doesn't render, so this is the stable release.
		o.rollout.reply.Channel.Timeout = never
	case err != nil:
		o.storeErr = err
	case reply.Channel.Uncounted:
		o.rollout.uncounted = true
		l.reader.remember(l.reader.leaving(), o.now.Add(o.period))
	case reply.Channel.Level < rolloutLevel:
		o.storeErr = errors.New("a member that answered is below feature level 6")
	default:
		o.rollout.reply = *reply
	}
}
