package node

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

	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/bounded"
	"github.com/conclave-dev/conclave/internal/node/metric"
	"github.com/conclave-dev/conclave/pkg/diskkey"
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

// readKeys reads the file of --encryption-key-file. Without one, it returns no keys.
func readKeys(path string) ([]diskkey.Key, error) {
	if path == "" {
		return nil, nil
	}
	keys, err := diskkey.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("encryption-key-file: %w", err)
	}
	return keys, nil
}

// openWithKeys opens a data directory. If it is encrypted and options has no keys, the error names the missing
// flag.
func openWithKeys(dir string, options badgerlog.Options) (*badgerlog.Log, error) {
	log, err := badgerlog.Open(dir, options)
	if errors.Is(err, badgerlog.ErrKeyMissing) && len(options.Keys) == 0 {
		err = fmt.Errorf("encryption-key-file: is required: %w", err)
	}
	return log, err
}

// diskEncryption watches the key file, and triggers rewrites of the data directory until the first key encrypts
// every file. It does nothing without a key file.
type diskEncryption struct {
	file   string
	logger *slog.Logger
	log    *badgerlog.Log
	// report is the result of the last refresh. It is nil without a key file.
	report atomic.Pointer[admin.Encryption]

	mu sync.Mutex
	// keys holds the keys of the last valid key file.
	keys []diskkey.Key
	// failure is the last error of the running rewrite.
	failure error
}

// refresh rereads the key file, passes its keys to the log, and compares them with the keys that the files use.
// It updates e.report, and reports whether a rewrite is needed.
func (e *diskEncryption) refresh() (needsRewrite bool) {
	if e.file == "" {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	keysInFile, fileErr := readKeys(e.file)
	if fileErr == nil && !slices.Equal(keysInFile, e.keys) {
		fileErr = e.log.SetKeys(keysInFile)
		if fileErr == nil {
			e.keys = keysInFile
			e.logger.Info("the encryption keys changed", "fingerprints", diskkey.Fingerprints(keysInFile))
		}
	}
	use, useErr := e.log.KeyUse()
	report := &admin.Encryption{Key: e.keys[0].Fingerprint(), InUse: use.Fingerprints, Leftovers: use.Leftovers}
	// InUse holds the fingerprint of each key that a data file needs. A key is missing if the key file lacks it
	// now, even if e.keys still has it, because the next start has only the file. Plain (unencrypted) and
	// Unknown (corrupt label) name no key, so they can't be missing.
	for _, fingerprint := range report.InUse {
		needsRewrite = needsRewrite || fingerprint != report.Key
		if fingerprint != badgerlog.Plain && fingerprint != badgerlog.Unknown &&
			!slices.Contains(diskkey.Fingerprints(keysInFile), fingerprint) {
			report.Missing = append(report.Missing, fingerprint)
		}
	}
	if err := cmp.Or(fileErr, useErr, e.failure); err != nil {
		report.Error = err.Error()
	}
	// Leftovers, such as a corrupt log that was moved aside, stay until the user deletes them.
	report.Current = !needsRewrite && len(report.Leftovers) == 0 && report.Error == ""
	// Publish the report. Log the missing keys only when their list changes.
	if old := e.report.Swap(report); len(report.Missing) > 0 &&
		(old == nil || !slices.Equal(old.Missing, report.Missing)) {
		e.logger.Error("the key file lacks keys that this node needs at its next start; put them back",
			"file", e.file, "fingerprints", report.Missing, "error", fileErr)
	}
	return needsRewrite
}

// watch calls refresh periodically until ctx ends.
func (e *diskEncryption) watch(ctx context.Context) {
	for e.file != "" && bounded.Sleep(ctx, keyFileInterval) {
		e.refresh()
	}
}

// runRewrites calls rewrite whenever a file isn't encrypted with the first key, until ctx ends. It decides from
// the files alone, so a rewrite that a crash interrupts starts again. rewrite retries by itself, passes each
// failure to onError, and returns false only if ctx ends.
func (e *diskEncryption) runRewrites(ctx context.Context, rewrite func(onError func(error)) bool) {
	for delay := keyFileInterval; e.file != "" && bounded.Sleep(ctx, delay); {
		report := e.report.Load()
		delay = keyFileInterval
		if !slices.ContainsFunc(report.InUse, func(fingerprint string) bool { return fingerprint != report.Key }) {
			continue
		}
		e.logger.Info("rewriting the disk with the first encryption key",
			"fingerprint", report.Key, "in_use", report.InUse)
		if !rewrite(e.setFailure) {
			return
		}
		e.setFailure(nil)
		// refresh returns true if a file still isn't encrypted with the first key. If that key changed during
		// the rewrite, this is expected, and the next rewrite starts without an extra delay.
		if !e.refresh() {
			e.logger.Info("the disk is rewritten", "fingerprint", e.report.Load().Key)
		} else if e.report.Load().Key == report.Key {
			// A file has outlasted the rewrite. Back off, or it would cause a snapshot every second.
			delay = rewriteBackoffMax
		}
	}
}

// setFailure logs a rewrite's error and saves it for the next report. A nil error clears it.
func (e *diskEncryption) setFailure(err error) {
	if err != nil {
		e.logger.Warn("the disk can't be rewritten yet; retrying", "error", err)
		err = fmt.Errorf("rewrite: %w", err)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.failure = err
}

func (e *diskEncryption) collect(ch chan<- prometheus.Metric) {
	report := cmp.Or(e.report.Load(), &admin.Encryption{})
	encryptionCurrentSample.Emit(ch, metric.Bool(report.Current))
	keysMissingSample.Emit(ch, float64(len(report.Missing)))
}
