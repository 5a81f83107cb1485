package model

import (
	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/internal/contract/input"
)

// Settings are the limits of the whole store. They are replicated, and no member's flag
// overrides them. In PutSettings, a field that is 0 gets its default.
type Settings struct {
	// QuotaBytes limits all live keys and values. Above it, writes that add bytes fail, and
	// deletes still work. Default 256 MiB, range 1 MiB to 64 GiB.
	QuotaBytes int64
	// HistoryAgeMillis and HistoryRevisions control pruning by age. A revision is pruned if it
	// is older than HistoryAgeMillis and history has more than HistoryRevisions. Defaults 7
	// days and 10,000, at most ten years and ten million.
	HistoryAgeMillis uint64
	HistoryRevisions uint64
	// HistoryBytes limits history. Above it, the oldest revisions are pruned, whatever their
	// age: from FloorLevel on, only in the namespaces with the most history.
	// Default 256 MiB, range 1 MiB to 64 GiB.
	HistoryBytes int64
	// IdempotencyWindowMillis is how long the store keeps the result of a write with an
	// idempotency key. Default and minimum 10 minutes, at most a day.
	IdempotencyWindowMillis uint64
	// FeatureLevel selects the commands that the store accepts. It can only rise, from 1 to
	// feature.NewestLevel, and 0 leaves it unchanged. Raise it only when every member's
	// program knows the level: any other member stops applying the log.
	FeatureLevel uint64
	// HistoryVersions is how many of a live key's last writes can still be read and reverted after
	// pruning: 1 to MaxHistoryVersions, or NoHistoryVersions. It needs RetentionLevel. 0 stays 0, and
	// selects a default that depends on HistoryAgeMillis; see ProtectedWrites.
	HistoryVersions int64
}

// Values of Settings.HistoryVersions. Apply depends on them.
const (
	NoHistoryVersions      = -1
	DefaultHistoryVersions = 3
	MaxHistoryVersions     = 10
)

// ProtectedWrites returns how many of a live key's last writes outlive pruning. That is HistoryVersions, if it is
// set. The default is 3, but 0 if HistoryAgeMillis is below its default, because an admin who shortens the age
// wants the store to forget. Below RetentionLevel, the result is 0.
func (s Settings) ProtectedWrites() uint64 {
	switch {
	case s.FeatureLevel < feature.RetentionLevel || s.HistoryVersions == NoHistoryVersions:
		return 0
	case s.HistoryVersions > 0:
		return uint64(s.HistoryVersions)
	case s.HistoryAgeMillis < DefaultHistoryAgeMillis:
		return 0
	default:
		return DefaultHistoryVersions
	}
}

// CheckHistoryVersions returns an InvalidError unless n is a value of Settings.HistoryVersions.
func CheckHistoryVersions(n int64) error {
	if n < NoHistoryVersions || n > MaxHistoryVersions {
		return input.Invalidf("settings", "historyVersions is %d and must be 0 to %d", n, MaxHistoryVersions)
	}
	return nil
}

// The defaults of the settings.
const (
	DefaultQuotaBytes              = 256 << 20
	DefaultHistoryAgeMillis        = 7 * 24 * 60 * 60 * 1000
	DefaultHistoryRevisions        = 10_000
	DefaultHistoryBytes            = 256 << 20
	DefaultIdempotencyWindowMillis = 10 * 60 * 1000
)

// InitialSettings are the settings of an empty store. They must never change, because members of different
// releases may replay the same log from its start.
var InitialSettings = Settings{
	QuotaBytes: DefaultQuotaBytes, HistoryAgeMillis: DefaultHistoryAgeMillis, HistoryRevisions: DefaultHistoryRevisions,
	HistoryBytes: DefaultHistoryBytes, IdempotencyWindowMillis: DefaultIdempotencyWindowMillis,
	FeatureLevel: feature.FirstLevel,
}

// NamespaceSettings are the limits of one namespace. The zero value means no settings.
type NamespaceSettings struct {
	// QuotaBytes limits the namespace's live keys and values, from 1 KiB to 64 GiB. With 0,
	// only the store's quota applies.
	QuotaBytes int64
}

// SetDefault sets a field to value if it is 0.
func SetDefault[N int64 | uint64](field *N, value N) {
	if *field == 0 {
		*field = value
	}
}
