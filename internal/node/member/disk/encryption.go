package disk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/internal/system/metric"
	"github.com/conclave-dev/conclave/internal/trust/diskkey"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
)

// keyFileInterval is how often a node rereads its key file and checks which keys its data files use.
const keyFileInterval = time.Second

var (
	encryptionCurrentSample = metric.Gauge("conclave_encryption_current",
		"1 while the first key encrypts every file; 0 otherwise, and without encryption.")
	keysMissingSample = metric.Gauge("conclave_encryption_keys_missing",
		"Keys that the node's files need and its key file lacks.")
)

// ReadKeys reads the file of --encryption-key-file. Without one, it returns no keys.
func ReadKeys(path string) ([]diskkey.Key, error) {
	if path == "" {
		return nil, nil
	}
	keys, err := diskkey.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("encryption-key-file: %w", err)
	}
	return keys, nil
}

// OpenWithKeys opens a data directory. If it is encrypted and options has no keys, the error names the missing
// flag.
func OpenWithKeys(dir string, options badgerlog.Options) (*badgerlog.Log, error) {
	log, err := badgerlog.Open(dir, options)
	if errors.Is(err, badgerlog.ErrKeyMissing) && len(options.Keys) == 0 {
		err = fmt.Errorf("encryption-key-file: is required: %w", err)
	}
	return log, err
}

// Encryption watches the key file, and triggers rewrites of the data directory until the first key encrypts
// every file. It does nothing without a key file.
type Encryption struct {
	File   string
	Logger *slog.Logger
	Log    *badgerlog.Log
	// Report is the result of the last refresh. It is nil without a key file.
	Report atomic.Pointer[admin.Encryption]

	mu sync.Mutex
	// Keys holds the keys of the last valid key file.
	Keys []diskkey.Key
	// failure is the last error of the running rewrite.
	failure error
}

// Refresh rereads the key file, passes its keys to the log, and compares them with the keys that the files use.
// It updates e.report, and reports whether a rewrite is needed.
func (e *Encryption) Refresh() (needsRewrite bool) {
	if e.File == "" {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	keysInFile, fileErr := e.reloadKeys()
	use, useErr := e.Log.KeyUse()
	report := &admin.Encryption{
		Key:       e.Keys[0].Fingerprint(),
		InUse:     use.Fingerprints,
		Leftovers: use.Leftovers,
		// Compare with the file instead of e.keys, because the next start has only the file.
		Missing: missingKeys(use.Fingerprints, keysInFile),
	}
	if err := cmp.Or(fileErr, useErr, e.failure); err != nil {
		report.Error = err.Error()
	}
	needsRewrite = hasOutdatedFile(report)
	// Leftovers, such as a corrupt log that was moved aside, stay until the user deletes them.
	report.Current = !needsRewrite && len(report.Leftovers) == 0 && report.Error == ""

	previous := e.Report.Swap(report)
	alreadyLogged := previous != nil && slices.Equal(previous.Missing, report.Missing)
	if len(report.Missing) > 0 && !alreadyLogged {
		e.Logger.Error("the key file lacks keys that this node needs at its next start; put them back",
			"file", e.File, "fingerprints", report.Missing, "error", fileErr)
	}
	return needsRewrite
}

// reloadKeys reads the key file, and passes changed keys to the log. It returns the file's keys even if the log
// rejects them. The caller holds mu.
func (e *Encryption) reloadKeys() ([]diskkey.Key, error) {
	keys, err := ReadKeys(e.File)
	if err != nil {
		return nil, err
	}
	if slices.Equal(keys, e.Keys) {
		return keys, nil
	}
	if err := e.Log.SetKeys(keys); err != nil {
		return keys, err
	}
	e.Keys = keys
	e.Logger.Info("the encryption keys changed", "fingerprints", diskkey.Fingerprints(keys))
	return keys, nil
}

// missingKeys returns the fingerprints in inUse that belong to none of keys.
func missingKeys(inUse []string, keys []diskkey.Key) (missing []string) {
	for _, fingerprint := range inUse {
		// Plain (unencrypted) and Unknown (corrupt label) name no key.
		if fingerprint == badgerlog.Plain || fingerprint == badgerlog.Unknown {
			continue
		}
		if !slices.Contains(diskkey.Fingerprints(keys), fingerprint) {
			missing = append(missing, fingerprint)
		}
	}
	return missing
}

// hasOutdatedFile reports whether any data file isn't encrypted with the first key.
func hasOutdatedFile(report *admin.Encryption) bool {
	return slices.ContainsFunc(report.InUse, func(fingerprint string) bool { return fingerprint != report.Key })
}

// Watch calls refresh periodically until ctx ends.
func (e *Encryption) Watch(ctx context.Context) {
	if e.File == "" {
		return
	}
	for bounded.SleepAligned(ctx, keyFileInterval) {
		e.Refresh()
	}
}

// RunRewrites calls rewrite whenever a file isn't encrypted with the first key, until ctx ends. It decides from
// the files alone, so a rewrite that a crash interrupts starts again. rewrite retries by itself, passes each
// failure to onError, and returns false only if ctx ends.
func (e *Encryption) RunRewrites(ctx context.Context, rewrite func(onError func(error)) bool) {
	if e.File == "" {
		return
	}
	delay := keyFileInterval
	for bounded.Sleep(ctx, delay) {
		report := e.Report.Load()
		delay = keyFileInterval
		if !hasOutdatedFile(report) {
			continue
		}
		e.Logger.Info("rewriting the disk with the first encryption key",
			"fingerprint", report.Key, "in_use", report.InUse)
		if !rewrite(e.setFailure) {
			return
		}
		e.setFailure(nil)
		needsRewrite := e.Refresh()
		currentKey := e.Report.Load().Key
		switch {
		case !needsRewrite:
			e.Logger.Info("the disk is rewritten", "fingerprint", currentKey)
		case currentKey != report.Key:
			// The first key changed during the rewrite. The next rewrite starts without an extra delay.
		default:
			// A file has outlasted the rewrite. Back off, or it would cause a snapshot every second.
			delay = rewriteBackoffMax
		}
	}
}

// setFailure logs a rewrite's error and saves it for the next report. A nil error clears it.
func (e *Encryption) setFailure(err error) {
	if err != nil {
		e.Logger.Warn("the disk can't be rewritten yet; retrying", "error", err)
		err = fmt.Errorf("rewrite: %w", err)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.failure = err
}

// Collect emits the metrics of the last refresh.
func (e *Encryption) Collect(ch chan<- prometheus.Metric) {
	report := cmp.Or(e.Report.Load(), &admin.Encryption{})
	encryptionCurrentSample.Emit(ch, metric.Bool(report.Current))
	keysMissingSample.Emit(ch, float64(len(report.Missing)))
}
