package config

import (
	"context"
	"fmt"

	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// Settings are the limits of the whole store. They are replicated, and no member's flag
// overrides them. In PutSettings, a field that is 0 gets its default.
//
// QuotaBytes limits live keys and values, and HistoryBytes history: 256 MiB each by default.
// History also drops a revision older than HistoryAgeMillis (7 days) while it has more than
// HistoryRevisions (10,000). IdempotencyWindowMillis (10 minutes) is how long a retry gets its
// first result. FeatureLevel can only rise, and 0 leaves it unchanged; a member that doesn't know
// the level stops applying the log.
//
// HistoryVersions is how many of a live key's last writes can still be read and reverted after
// pruning: 1 to MaxHistoryVersions, or NoHistoryVersions. With 0, a key keeps three, or none if
// HistoryAgeMillis is below its default. The method ProtectedWrites returns the number in effect.
// The write that raises an older store to feature.RetentionLevel can't set the field. It
// sets NoHistoryVersions if HistoryAgeMillis or HistoryRevisions differs from its default.
type Settings = model.Settings

// Values of Settings.HistoryVersions.
const (
	NoHistoryVersions  = model.NoHistoryVersions  // -1
	MaxHistoryVersions = model.MaxHistoryVersions // 10
)

// NamespaceSettings are the limits of one namespace. The zero value means no settings.
//
// QuotaBytes limits its live keys and values, from 1 KiB to 64 GiB.
type NamespaceSettings = model.NamespaceSettings

// PutSettings replaces the settings of the store as one revision, which changes
// no key. The zero Settings are the defaults.
type PutSettings struct {
	Settings
	// If is a precondition on the settings' revision, which is 0 before their first change. A
	// failed one gives ErrConflict.
	If Precondition
}

// PutNamespaceSettings replaces the settings of a namespace as one revision,
// which changes no key. The zero NamespaceSettings remove them.
type PutNamespaceSettings struct {
	Namespace string
	NamespaceSettings
	// If is a precondition on the settings' revision, which is 0 while the namespace has no settings.
	// A failed one gives ErrConflict.
	If Precondition
}

// Encode checks the settings and returns them as a command. It returns an
// InvalidError when one is out of bounds.
func (p *PutSettings) Encode() ([]byte, error) { return p.encode(FeatureLevel) }

// encode fills in the defaults, and encodes the settings. It refuses a feature level above maxLevel.
func (p *PutSettings) encode(maxLevel uint64) ([]byte, error) {
	settings := p.Settings
	model.SetDefault(&settings.QuotaBytes, model.DefaultQuotaBytes)
	model.SetDefault(&settings.HistoryAgeMillis, model.DefaultHistoryAgeMillis)
	model.SetDefault(&settings.HistoryRevisions, model.DefaultHistoryRevisions)
	model.SetDefault(&settings.HistoryBytes, model.DefaultHistoryBytes)
	model.SetDefault(&settings.IdempotencyWindowMillis, model.DefaultIdempotencyWindowMillis)
	if settings.FeatureLevel > maxLevel {
		return nil, input.Invalidf("settings", "feature level %d is unknown; this version supports up to %d",
			settings.FeatureLevel, maxLevel)
	}
	fields := logcmd.PutSettings{
		QuotaBytes: settings.QuotaBytes, HistoryAgeMillis: settings.HistoryAgeMillis,
		HistoryRevisions: settings.HistoryRevisions,
		HistoryBytes:     settings.HistoryBytes, IdempotencyWindowMillis: settings.IdempotencyWindowMillis,
		FeatureLevel: settings.FeatureLevel,
		IfKind:       model.KindOf(p.If), IfRevision: model.OperandOf(p.If),
		HistoryVersions: settings.HistoryVersions,
	}
	if err := fields.Check(); err != nil {
		return nil, err
	}
	return fields.Encode()
}

// Encode checks the settings and returns them as a command. It returns an
// InvalidError when one is out of bounds.
func (p *PutNamespaceSettings) Encode() ([]byte, error) {
	fields := logcmd.PutNamespaceSettings{
		Namespace: p.Namespace, QuotaBytes: p.QuotaBytes, IfKind: model.KindOf(p.If), IfRevision: model.OperandOf(p.If),
	}
	if err := fields.Check(); err != nil {
		return nil, err
	}
	return logcmd.Encode(logcmd.KindPutNamespaceSettings, &fields, 0)
}

// PutSettings replaces View.Settings. Success means the same as for Put. Errors:
// ErrFeatureLevel if it would lower the level or sets HistoryVersions too early, and the errors of Put.
func (s *Store) PutSettings(ctx context.Context, p PutSettings) (Result, error) {
	command, err := p.encode(s.state.machine.MaxLevel())
	if err != nil {
		return Result{}, err
	}
	// freesSpace exempts the write from the disk and memory limits: new settings are a way out of a full store.
	result, err := s.submit(ctx, logcmd.WriteMeta{}, command, freesSpace, nil)
	if err != nil {
		return result, fmt.Errorf("put settings: %w", err)
	}
	return result, nil
}

// PutNamespaceSettings replaces the settings that View.Namespace returns. Success means
// the same as for Put. Errors: ErrNotFound if there are none to remove, ErrTooMany if too
// many namespaces have settings, and the errors of Put.
func (s *Store) PutNamespaceSettings(ctx context.Context, p PutNamespaceSettings) (Result, error) {
	command, err := p.Encode()
	if err != nil {
		return Result{}, err
	}
	result, err := s.submit(ctx, logcmd.WriteMeta{Namespace: p.Namespace}, command, freesSpace, nil)
	if err != nil {
		return result, fmt.Errorf("put settings of namespace %s: %w", p.Namespace, err)
	}
	return result, nil
}
