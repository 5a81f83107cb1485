package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/member/staleness"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/serving/audit"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/internal/node/serving/identity"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// Options configures a Handler. Store and Cluster are required; zero means the
// default everywhere else.
type Options struct {
	// Store is the *config.Store to serve. Only the gate can use it.
	Store gate.Store
	// Cluster answers GET /v1/cluster.
	Cluster Cluster
	// ClusterID is sent with every response, unless it is empty.
	ClusterID string
	// Survey polls all members, to refresh the reports that Cluster returns. By default it does nothing.
	Survey func(ctx context.Context)
	// Settings writes the store's settings. By default they go to Store unchecked.
	Settings Settings
	// Identity authenticates callers. By default all are anonymous.
	Identity *identity.Authenticator
	// Audit receives access decisions; default none.
	Audit *audit.Log
	// InitialAccessMode is the minimum access mode until the store has a minimumMode.
	InitialAccessMode access.Mode
	// Hold returns an error while reads are blocked, as after a restore, and nil otherwise. Admins, ConfigSets
	// and ConfigChannels are exempt. By default reads are never blocked.
	Hold func() error
	// Readers takes readers' reports and lists them. By default reports are dropped.
	Readers rollout.Readers
	// Rollouts receives the results of rollout checks, and reports progress. By default results are dropped.
	Rollouts rollout.Rollouts
	// Staleness says whether this member is stale. By default it never is.
	Staleness *staleness.Signal
	// Forwarder sends slow linearizable reads to peers. By default no read is forwarded.
	Forwarder Forwarder
	// Disks asks every member whether its files are free of the history that the purge at revision removed. By
	// default it lists no member.
	Disks func(ctx context.Context, revision uint64) ([]PurgedDisk, error)
	// Console serves the paths under /console/, which it gets unchanged. It must set
	// its own Content-Security-Policy. Default none.
	Console http.Handler
	// Hosts lists the host names, without ports, that clients may use in addition to IP addresses and localhost.
	// The pattern "name.*" matches every name that starts with "name.".
	Hosts []string
	// Logger receives internal errors and, at debug level, every error response. By default nothing is logged.
	Logger *slog.Logger
	// WriteTimeout limits a write. After it, the write's outcome is reported as unknown. Default 10 s.
	WriteTimeout time.Duration
	// ReadTimeout is how long a linear or session read may take; default 5 s.
	ReadTimeout time.Duration
	// MaxRequests limits concurrent requests. Streams and requests that wait for a change don't count, because
	// they have their own limits. Default 4096.
	MaxRequests int
	// MaxStreams limits concurrent streamed listings. Each may last ten minutes, and keeps its revision's state
	// in memory. Default 256.
	MaxStreams int
	// MaxBodyBytes limits the total size of all request bodies in progress. Default 64 MiB; the minimum is
	// config.MaxValueBytes.
	MaxBodyBytes int64
	// MaxReplyBytes limits the total size of the batch responses and forwarded responses that are being sent.
	// Default 64 MiB; the minimum is 16 MiB.
	MaxReplyBytes int64
	// MaxDocuments limits the requests that parse stored values concurrently. Each needs up to 130 MB of memory
	// for up to a second. Default 2.
	MaxDocuments int
	// MaxRenderedBytes limits the memory of rendered documents that are cached or being sent, including their
	// gzip copies and the compressors. The default and minimum is 64 MiB.
	MaxRenderedBytes int64
	// MaxEventBytes limits the cache of encoded revisions that watches share. A revision above an eighth of the
	// limit isn't cached, and each watch encodes it in chunks. Default 32 MiB.
	MaxEventBytes int64
	// WatchWriteTimeout is how long a watch's client may take to accept a chunk of at most 64 KiB before it is
	// disconnected. Default 15 s.
	WatchWriteTimeout time.Duration
	// BookmarkInterval is the longest time between a watch's bookmark events, which report its progress and
	// serve as a heartbeat. Jitter shortens it by up to half. Default 10 s.
	BookmarkInterval time.Duration
}

// minRenderedBytes fits the largest possible document, with its gzip copy and its buffer's spare capacity.
const minRenderedBytes = 64 << 20

// Cluster reports the cluster's status as this member sees it.
type Cluster interface {
	// Cluster returns this member's view, which needs no quorum. An error means that the member can't even
	// report its own status.
	Cluster(ctx context.Context) (ClusterStatus, error)
}

// Validate returns an error that names the first field that can't be used.
func (o *Options) Validate() error {
	switch {
	case o.Store == nil:
		return errors.New("no Store is given")
	case o.Cluster == nil:
		return errors.New("no Cluster is given")
	case o.WriteTimeout < 0 || o.ReadTimeout < 0 || o.WatchWriteTimeout < 0 || o.BookmarkInterval < 0:
		return errors.New("a timeout is negative")
	// Every valid mode is at least as strict as open, so this rejects unknown modes.
	case o.InitialAccessMode != "" && access.Stricter(o.InitialAccessMode, access.Open) != o.InitialAccessMode:
		return fmt.Errorf("InitialAccessMode is %q; use open, report or enforced", o.InitialAccessMode)
	case o.MaxRequests < 0:
		return fmt.Errorf("MaxRequests is %d and can't be negative", o.MaxRequests)
	case o.MaxStreams < 0:
		return fmt.Errorf("MaxStreams is %d and can't be negative", o.MaxStreams)
	case o.MaxBodyBytes != 0 && o.MaxBodyBytes < config.MaxValueBytes:
		return fmt.Errorf("MaxBodyBytes is %d, less than one value of %d", o.MaxBodyBytes, config.MaxValueBytes)
	case o.MaxEventBytes < 0:
		return fmt.Errorf("MaxEventBytes is %d and can't be negative", o.MaxEventBytes)
	case o.MaxReplyBytes != 0 && o.MaxReplyBytes < maxReplyBytes:
		return fmt.Errorf("MaxReplyBytes is %d, less than one reply of %d", o.MaxReplyBytes, maxReplyBytes)
	case o.MaxDocuments < 0:
		return fmt.Errorf("MaxDocuments is %d and can't be negative", o.MaxDocuments)
	case o.MaxRenderedBytes != 0 && o.MaxRenderedBytes < minRenderedBytes:
		return fmt.Errorf("MaxRenderedBytes is %d, less than the %d of one document", o.MaxRenderedBytes, minRenderedBytes)
	}
	for _, host := range o.Hosts {
		if err := checkHostPattern(host); err != nil {
			return err
		}
	}
	return nil
}

// checkHostPattern refuses a pattern that can never match, such as a name with a port.
func checkHostPattern(pattern string) error {
	name := strings.TrimSuffix(pattern, ".*")
	if name == "" || strings.ContainsAny(name, "*:/@ ") {
		return fmt.Errorf("host %q is neither a name nor a name followed by \".*\"", pattern)
	}
	return nil
}

// withDefaults returns the options with defaults in place of zero values.
func (o Options) withDefaults() Options {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Staleness == nil {
		o.Staleness = staleness.NewSignal()
	}
	o.WriteTimeout = cmp.Or(o.WriteTimeout, 10*time.Second)
	o.ReadTimeout = cmp.Or(o.ReadTimeout, 5*time.Second)
	o.WatchWriteTimeout = cmp.Or(o.WatchWriteTimeout, 15*time.Second)
	o.BookmarkInterval = cmp.Or(o.BookmarkInterval, 10*time.Second)
	o.MaxRequests = cmp.Or(o.MaxRequests, 4096)
	o.MaxStreams = cmp.Or(o.MaxStreams, 256)
	o.MaxBodyBytes = cmp.Or(o.MaxBodyBytes, 64<<20)
	o.MaxReplyBytes = cmp.Or(o.MaxReplyBytes, 64<<20)
	o.MaxDocuments = cmp.Or(o.MaxDocuments, 2)
	o.MaxRenderedBytes = cmp.Or(o.MaxRenderedBytes, minRenderedBytes)
	o.MaxEventBytes = cmp.Or(o.MaxEventBytes, 32<<20)
	return o
}

func (o *Options) forGate() gate.Options {
	g := gate.Options{
		Store:             o.Store,
		Identity:          o.Identity,
		Audit:             o.Audit,
		InitialAccessMode: o.InitialAccessMode,
		Hold:              o.Hold,
		Readers:           o.Readers,
		Rollouts:          o.Rollouts,
		Staleness:         o.Staleness,
		ReadTimeout:       o.ReadTimeout,
		WriteTimeout:      o.WriteTimeout,
		MaxRequests:       o.MaxRequests,
		MaxStreams:        o.MaxStreams,
		MaxDocuments:      o.MaxDocuments,
		MaxBodyBytes:      o.MaxBodyBytes,
		MaxReplyBytes:     o.MaxReplyBytes,
		MaxRenderedBytes:  o.MaxRenderedBytes,
	}
	if o.Settings != nil {
		g.PutSettings = o.Settings.PutSettings
	}
	return g
}
