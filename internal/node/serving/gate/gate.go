package gate

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/conclave-dev/conclave/internal/node/member/staleness"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/pending"
	"github.com/conclave-dev/conclave/internal/node/serving/audit"
	"github.com/conclave-dev/conclave/internal/node/serving/identity"
	"github.com/conclave-dev/conclave/internal/node/serving/limits"
	"github.com/conclave-dev/conclave/internal/node/serving/lint"
	"github.com/conclave-dev/conclave/internal/node/serving/readerdoc"
	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
	"github.com/conclave-dev/conclave/internal/system/fairqueue"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// Store is a *config.Store with its methods hidden. A package that passes one to New
// can't read or write through it.
type Store interface{ LeaderKnown() bool }

// Options configure a Gate. httpapi.Options describes the fields and sets their defaults. Identity, Audit,
// InitialAccessMode, Hold, Readers, Rollouts, Staleness and PutSettings are optional.
type Options struct {
	Store             Store
	Identity          *identity.Authenticator
	Audit             *audit.Log
	InitialAccessMode access.Mode
	Hold              func() error
	Readers           rollout.Readers
	Rollouts          rollout.Rollouts
	Staleness         *staleness.Signal
	// PutSettings replaces the store's method of that name.
	PutSettings func(context.Context, config.PutSettings) (config.Result, error)

	ReadTimeout, WriteTimeout                     time.Duration
	MaxRequests, MaxStreams, MaxDocuments         int
	MaxBodyBytes, MaxReplyBytes, MaxRenderedBytes int64
}

// Gate is the only way from a client's request to one member's store. It checks access and applies limits. A
// request starts with Begin. A Gate is safe for concurrent use.
type Gate struct {
	options Options
	store   *config.Store
	renders *rendercache.Cache
	// releases renders the documents of channels, through renders.
	releases *readerdoc.Renderer

	// requests and streams count the requests and the streamed listings in progress.
	requests, streams atomic.Int64
	// bodies and replies count bytes. parsers counts the requests that parse stored values.
	bodies, replies, parsers *semaphore.Weighted
	// linter checks changes. dryRuns admits the dry runs that parse values, so that no render waits for one.
	linter  *lint.Linter
	dryRuns *fairqueue.Queue
	// reverts limits the reverts in progress.
	reverts *semaphore.Weighted
	// shortfalls lets one request at a time build a table of a namespace's released versions.
	shortfalls *semaphore.Weighted
	// largeReads counts the requests between EnterLargeRead and LeaveLargeRead.
	largeReads *semaphore.Weighted

	// cachedPolicy caches the result of the method policy.
	cachedPolicy atomic.Pointer[effectivePolicy]
	catchUps     catchUps
	decisions    decisionCounts
	requestIDs   requestIDs
	// pendingCounts serves Call.Channels.
	pendingCounts pending.Cache
	advisor       limits.Advisor

	draining  chan struct{}
	drainOnce sync.Once
}

// New returns a gate. It fails unless o.Store is a *config.Store.
func New(o Options) (*Gate, error) {
	store, _ := o.Store.(*config.Store)
	if store == nil {
		return nil, errors.New("no Store is given")
	}
	if o.PutSettings == nil {
		o.PutSettings = store.PutSettings
	}
	if o.Staleness == nil {
		o.Staleness = staleness.NewSignal()
	}
	parsers := semaphore.NewWeighted(int64(o.MaxDocuments))
	renders := rendercache.New(store.Workspace(), parsers, o.MaxRenderedBytes)
	renders.Schemas = store.SchemasOf
	return &Gate{
		options:    o,
		store:      store,
		renders:    renders,
		releases:   readerdoc.NewRenderer(renders, o.ReadTimeout),
		bodies:     semaphore.NewWeighted(o.MaxBodyBytes),
		replies:    semaphore.NewWeighted(o.MaxReplyBytes),
		parsers:    parsers,
		catchUps:   catchUps{lock: make(chan struct{}, 1)},
		decisions:  decisionCounts{causes: map[string]uint64{}},
		requestIDs: requestIDs{prefix: rand.Uint64()},
		draining:   make(chan struct{}),
		largeReads: semaphore.NewWeighted(MaxLargeReads),
		reverts:    semaphore.NewWeighted(MaxReverts),
		shortfalls: semaphore.NewWeighted(1),

		linter:  lint.New(store, o.WriteTimeout),
		dryRuns: fairqueue.New(lint.Slots),
	}, nil
}

// Standing returns the member's revision and staleness. Reading them needs no permission.
func (g *Gate) Standing() config.Standing { return g.store.Standing() }

// FeatureLevel returns the store's feature level at this member.
func (g *Gate) FeatureLevel() uint64 { return g.store.Current().Settings.FeatureLevel }

// Comparer returns the function that compares a channel's releases for a reader. It reveals no value, so it needs no
// Call.
func (g *Gate) Comparer() readerdoc.Comparer { return g.releases }

// Ready returns why the member can't serve local reads, or nil.
func (g *Gate) Ready(ctx context.Context) error {
	_, _, err := g.store.View(ctx, config.ReadOptions{Level: config.Local})
	return err
}

// Load is the gate's current work.
type Load struct {
	// Requests and Streams count the requests and streamed listings in progress.
	Requests, Streams int64
	// Waiting counts watches and requests that wait for a change.
	Waiting int64
	// RenderedBytes is the memory of the render cache.
	RenderedBytes int64
	// Renders and Compressions count the documents that were ever rendered and compressed.
	Renders, Compressions int64
}

// Load returns the current work without blocking.
func (g *Gate) Load() Load {
	l := Load{Requests: g.requests.Load(), Streams: g.streams.Load(), Waiting: g.store.Watching()}
	l.RenderedBytes, l.Renders, l.Compressions = g.renders.Stats()
	return l
}

// DropCaches frees the rendered documents that no request is using.
func (g *Gate) DropCaches() { g.renders.DropUnused() }

// DrainSpread is the time over which waits and watches end after Drain, so that
// their clients don't all reach the next member at once.
const DrainSpread = 2 * time.Second

// Drain ends all waits within DrainSpread. Other requests are served as before.
func (g *Gate) Drain() { g.drainOnce.Do(func() { close(g.draining) }) }

// Draining returns a channel that Drain closes.
func (g *Gate) Draining() <-chan struct{} { return g.draining }
