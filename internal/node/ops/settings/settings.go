package settings

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/internal/node/ops/adminerror"
	"github.com/conclave-dev/conclave/internal/node/ops/cluster"
	"github.com/conclave-dev/conclave/pkg/config"
)

// Manager initializes, auto-sizes and changes the store's settings, for the client API and the admin API.
type Manager struct {
	// Store must be set before the first call. It is made after the Manager, because it calls AwaitSetup.
	Store *config.Store

	// name is this member's name.
	name       string
	dataDir    string
	logger     *slog.Logger
	state      *config.State
	replicator *replicator.Replicator
	poller     *cluster.Poller
	// setupDone is set once setUpStore has succeeded. Until then, clients' writes to a new store wait.
	setupDone atomic.Bool
	// setupErr holds the result of the last attempt to set up or raise the store.
	setupErr atomic.Pointer[error]
}

// NewManager returns the Manager of the member with a name and a data directory.
func NewManager(name, dataDir string, state *config.State, poller *cluster.Poller, logger *slog.Logger) *Manager {
	return &Manager{
		name:       name,
		dataDir:    dataDir,
		logger:     logger,
		state:      state,
		replicator: poller.Replicator,
		poller:     poller,
	}
}

// PutSettings implements httpapi.Settings. It chooses omitted sizes with regard to the smallest member's limits.
// An omitted HistoryVersions keeps its value, unless the request resets all settings.
func (s *Manager) PutSettings(ctx context.Context, put config.PutSettings) (config.Result, error) {
	if put.FeatureLevel > s.poller.MaxLevel {
		result, err := s.Store.PutSettings(ctx, put) // The store refuses it as invalid.
		return result, fmt.Errorf("member %s: %w", s.name, err)
	}
	hasPrecondition := put.If != config.Precondition{}
	for {
		result, err := s.completeAndWrite(ctx, put)
		if hasPrecondition || !errors.Is(err, config.ErrConflict) {
			return result, err
		}
	}
}

// completeAndWrite fills in the omitted fields from the current settings, and writes the result. A request without
// a precondition fails with config.ErrConflict if the settings change meanwhile. It could otherwise bring back an
// old HistoryVersions.
func (s *Manager) completeAndWrite(ctx context.Context, put config.PutSettings) (config.Result, error) {
	view, err := s.currentView(ctx)
	if err != nil {
		return config.Result{}, err
	}
	put.If = cmp.Or(put.If, config.IfRevision(view.SettingsRevision))
	defaults := s.defaultSizes(view, put.Settings)
	if !isReset(put.Settings) {
		put.HistoryVersions = cmp.Or(put.HistoryVersions, view.Settings.HistoryVersions)
	}
	put.QuotaBytes = cmp.Or(put.QuotaBytes, defaults.QuotaBytes)
	put.HistoryBytes = cmp.Or(put.HistoryBytes, defaults.HistoryBytes)
	return s.writeSettings(ctx, view, put)
}

// isReset reports whether a request has no field, and so resets the settings.
func isReset(requested config.Settings) bool { return requested == config.Settings{} }

// defaultSizes returns the values for the sizes that a request omits.
func (s *Manager) defaultSizes(view *config.View, requested config.Settings) sizing.Store {
	limits := s.poller.SmallestLimits()
	used := sizing.Store{QuotaBytes: view.LiveBytes, HistoryBytes: view.HistoryBytes}
	if isReset(requested) {
		return limits.Reset(SizesOf(view), used)
	}
	return limits.Omitted(SizesOf(view), used)
}

// Warning implements httpapi.Settings. It returns a warning if the store, filled to its quota and history limit,
// would not fit the smallest member's memory or volume. Otherwise it returns "".
func (s *Manager) Warning() string {
	limits := s.poller.SmallestLimits()
	view := s.state.View()
	err := limits.Check(SizesOf(view))
	switch {
	case err == nil:
		return ""
	case view.LiveBytes > limits.Fit().QuotaBytes:
		return fmt.Sprintf("on the smallest member, %v; the keys already take more, so raise the limits or delete keys first", err)
	default:
		return fmt.Sprintf("on the smallest member, %v", err)
	}
}

// SizesOf returns a store's quota and history limit.
func SizesOf(view *config.View) sizing.Store {
	return sizing.Store{QuotaBytes: view.Settings.QuotaBytes, HistoryBytes: view.Settings.HistoryBytes}
}

// currentView returns a linearizable view of a store that is set up.
func (s *Manager) currentView(ctx context.Context) (*config.View, error) {
	if err := s.AwaitSetup(ctx); err != nil {
		return nil, err
	}
	view, _, err := s.Store.View(ctx, config.ReadOptions{Level: config.Linear})
	return view, err
}

// writeSettings writes the settings. Before it raises the feature level, it checks that all members support the
// level. Every request that changes the store's settings goes through it.
func (s *Manager) writeSettings(
	ctx context.Context, view *config.View, put config.PutSettings,
) (config.Result, error) {
	if put.FeatureLevel > view.Settings.FeatureLevel {
		if err := s.checkRaise(ctx, put.FeatureLevel); err != nil {
			return config.Result{}, err
		}
	}
	return s.Store.PutSettings(ctx, put)
}

// Status describes the store as this node has applied it.
func (s *Manager) Status() *admin.Store {
	view := s.state.View()
	set := &view.Settings
	status := &admin.Store{
		QuotaBytes:       set.QuotaBytes,
		HistoryBytes:     set.HistoryBytes,
		HistoryAgeMillis: set.HistoryAgeMillis,
		HistoryRevisions: set.HistoryRevisions,
		SettingsRevision: view.SettingsRevision,
		LiveBytes:        view.LiveBytes,
		HistoryUsedBytes: view.HistoryBytes,
		FeatureLevel:     set.FeatureLevel,
		MaxFeatureLevel:  s.poller.MaxLevel,

		HistoryVersions:    int64(set.ProtectedWrites()),
		HistoryVersionsSet: set.HistoryVersions != 0,
	}
	if view.Revision > 0 { // At revision 0, the store has yet to be sized or loaded.
		status.Warning = s.Warning()
	}
	return status
}

// Problem converts an error of the store to an *admin.Problem. It returns nil for nil.
func Problem(err error) error {
	if err == nil {
		return nil
	}
	p := &admin.Problem{Status: http.StatusConflict, Detail: err.Error()}
	var level *levelError
	isLevelError := errors.As(err, &level)
	switch {
	case isLevelError && len(level.tooOld) > 0:
		p.Code = admin.CodeMemberTooOld
		p.Title = "A member is too old for the feature level"
	case isLevelError:
		p.Code = admin.CodeMemberUnheard
		p.Title = "A member didn't report its feature level"
		p.Retryable = true
	case errors.Is(err, config.ErrFeatureLevel):
		p.Code = admin.CodeFeatureLevel
		p.Title = "The feature level doesn't allow the change"
	case errors.Is(err, config.ErrInvalid):
		return adminerror.InvalidChange("%v", err)
	case errors.Is(err, config.ErrOutcomeUnknown):
		p.Status = http.StatusGatewayTimeout
		p.Outcome = admin.OutcomeUnknown
		p.Code = admin.CodeOutcomeUnknown
		p.Title = "The outcome of the request is unknown"
	default:
		p.Status = http.StatusServiceUnavailable
		p.Retryable = true
		p.Code = "store_unavailable"
		p.Title = "The store is unavailable; retry at another node"
	}
	return p
}

// Change applies the nonzero fields. It starts again if another write changes the
// settings first, until ctx ends.
func (s *Manager) Change(ctx context.Context, change admin.StoreChange) (admin.Store, error) {
	for {
		view, err := s.currentView(ctx)
		if err != nil {
			return admin.Store{}, Problem(err)
		}
		next := view.Settings
		next.QuotaBytes = cmp.Or(change.QuotaBytes, next.QuotaBytes)
		next.HistoryBytes = cmp.Or(change.HistoryBytes, next.HistoryBytes)
		next.HistoryAgeMillis = cmp.Or(change.HistoryAgeMillis, next.HistoryAgeMillis)
		next.HistoryRevisions = cmp.Or(change.HistoryRevisions, next.HistoryRevisions)
		next.HistoryVersions = cmp.Or(change.HistoryVersions, next.HistoryVersions)
		next.FeatureLevel = cmp.Or(change.FeatureLevel, next.FeatureLevel)
		if next.FeatureLevel < view.Settings.FeatureLevel {
			// The store would refuse this too, but only after it is in the log. An operator that keeps asking
			// would fill the log, so refuse it here.
			err = fmt.Errorf("%w: the store is at level %d, which can't be lowered; omit featureLevel",
				config.ErrFeatureLevel, view.Settings.FeatureLevel)
		} else if next != view.Settings {
			_, err = s.writeSettings(ctx, view, config.PutSettings{Settings: next, If: config.IfRevision(view.SettingsRevision)})
		}
		if !errors.Is(err, config.ErrConflict) {
			return *s.Status(), Problem(err)
		}
	}
}
