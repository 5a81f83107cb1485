package logcmd

import (
	"cmp"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/config/internal/codec"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// Bounds of the settings. Apply enforces them too, so changing one needs a new feature level.
const (
	minSettingBytes      = 1 << 20
	maxSettingBytes      = 64 << 30
	maxHistoryAgeMillis  = 10 * 365 * 24 * 60 * 60 * 1000
	maxHistoryRevisions  = 10_000_000
	minIdempotencyMillis = model.DefaultIdempotencyWindowMillis
	maxIdempotencyMillis = 24 * 60 * 60 * 1000
	minNamespaceQuota    = model.NamespaceOverheadBytes
	// UnchangedFeatureLevel is the PutSettings.FeatureLevel that keeps the store's level.
	UnchangedFeatureLevel = 0
)

// PutSettings is the log format of config.PutSettings. The proposer has already filled in the defaults. A
// FeatureLevel of 0 leaves the level unchanged. Only append fields.
type PutSettings struct {
	QuotaBytes              int64
	HistoryAgeMillis        uint64
	HistoryRevisions        uint64
	HistoryBytes            int64
	IdempotencyWindowMillis uint64
	FeatureLevel            uint64
	IfKind                  model.PreconditionKind
	IfRevision              uint64
	// HistoryVersions is new in layout 2.
	HistoryVersions int64
}

// putSettingsV1 is the layout without HistoryVersions, which members below RetentionLevel can read.
type putSettingsV1 struct {
	QuotaBytes              int64
	HistoryAgeMillis        uint64
	HistoryRevisions        uint64
	HistoryBytes            int64
	IdempotencyWindowMillis uint64
	FeatureLevel            uint64
	IfKind                  model.PreconditionKind
	IfRevision              uint64
}

// Encode returns the command in the oldest layout that can hold it.
func (f *PutSettings) Encode() ([]byte, error) {
	if f.HistoryVersions != 0 {
		return Encode(KindPutSettings, f, 0)
	}
	return codec.AppendMsgpack([]byte{byte(KindPutSettings), 1}, &putSettingsV1{
		QuotaBytes: f.QuotaBytes, HistoryAgeMillis: f.HistoryAgeMillis, HistoryRevisions: f.HistoryRevisions,
		HistoryBytes: f.HistoryBytes, IdempotencyWindowMillis: f.IdempotencyWindowMillis,
		FeatureLevel: f.FeatureLevel, IfKind: f.IfKind, IfRevision: f.IfRevision,
	})
}

// PutNamespaceSettings is the log format of config.PutNamespaceSettings. Only append fields.
type PutNamespaceSettings struct {
	Namespace  string
	QuotaBytes int64
	IfKind     model.PreconditionKind
	IfRevision uint64
}

// Check implements Command. It accepts any feature level, because a newer member may support a level that this
// one doesn't.
func (f *PutSettings) Check() error {
	for _, bound := range []struct {
		name             string
		value, low, high uint64
	}{
		{"quotaBytes", uint64(f.QuotaBytes), minSettingBytes, maxSettingBytes},
		{"historyAgeMillis", f.HistoryAgeMillis, 1, maxHistoryAgeMillis},
		{"historyRevisions", f.HistoryRevisions, 1, maxHistoryRevisions},
		{"historyBytes", uint64(f.HistoryBytes), minSettingBytes, maxSettingBytes},
		{"idempotencyWindowMillis", f.IdempotencyWindowMillis, minIdempotencyMillis, maxIdempotencyMillis},
	} {
		// A negative number wraps around, and so exceeds the upper bound.
		if bound.value < bound.low || bound.value > bound.high {
			return input.Invalidf("settings", "%s is %d and must be %d to %d", bound.name, int64(bound.value),
				bound.low, bound.high)
		}
	}
	return cmp.Or(model.CheckHistoryVersions(f.HistoryVersions), checkCondition(f.IfKind))
}

// AccessScope implements Command.
func (f *PutSettings) AccessScope() (string, bool) { return "", true }

// Check implements Command.
func (f *PutNamespaceSettings) Check() error {
	if err := model.CheckNamespace(f.Namespace); err != nil {
		return err
	}
	if f.QuotaBytes != 0 && (f.QuotaBytes < minNamespaceQuota || f.QuotaBytes > maxSettingBytes) {
		return input.Invalidf("settings", "quotaBytes is %d and must be %d to %d, or 0 for none",
			f.QuotaBytes, int64(minNamespaceQuota), int64(maxSettingBytes))
	}
	return checkCondition(f.IfKind)
}

// AccessScope implements Command.
func (f *PutNamespaceSettings) AccessScope() (string, bool) { return f.Namespace, true }

// FirstLevel is the log format of config.FirstLevel. Only append fields.
type FirstLevel struct {
	Level uint64
}

// Check implements Command.
func (f *FirstLevel) Check() error {
	if f.Level <= feature.FirstLevel {
		return input.Invalidf("settings", "the first feature level is %d and must be at least 2", f.Level)
	}
	return nil
}

// AccessScope implements Command.
func (f *FirstLevel) AccessScope() (string, bool) { return "", false }
