//go:build linux

package main

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/test/e2e/history"
)

// This file checks that Conclave stays linearizable while one member, the victim, has a fault. A history is the
// record of all reads and writes of one key, with their times and results.

// historyPeriod is the time between the starts of two rounds of a history.
const historyPeriod = 500 * time.Millisecond

// historyStats describes the checked history of a trial.
type historyStats struct {
	// Writes counts the acknowledged writes.
	Writes int
	// Reads counts the successful reads.
	Reads int
	// Forwarded counts the reads that the receiving member forwarded to a peer.
	Forwarded int
	// Violation is empty if the history is linearizable.
	Violation string
}

// A historyRecorder writes and reads one key of Conclave, and records every operation.
type historyRecorder struct {
	lab        *lab
	client     *http.Client
	start      time.Time
	stopRounds context.CancelFunc
	running    sync.WaitGroup

	mu      sync.Mutex
	history history.History
	stats   historyStats
}

// startHistory runs overlapping rounds until finish. The rounds write at each member in turn. Right after its
// write, a round reads at the victim, which is the most likely to miss the write, and then through the Service.
func startHistory(ctx context.Context, l *lab) *historyRecorder {
	rounds, stopRounds := context.WithCancel(ctx)
	h := &historyRecorder{
		lab:        l,
		client:     newClient(kubeletIP, requestTimeout),
		start:      time.Now(),
		stopRounds: stopRounds,
	}
	h.running.Go(func() {
		for round := 1; sleep(rounds, historyPeriod); round++ {
			h.running.Go(func() {
				h.write(ctx, round, l.members[round%len(l.members)].url(clientPort))
				h.read(ctx, round, l.victim.url(clientPort))
				h.read(ctx, round, serviceURL)
			})
		}
	})
	return h
}

// write puts the round's number, which makes each value unique, and records the operation. A failed write may
// still take effect, so its outcome is unknown unless the server reports that it rejected the write.
func (h *historyRecorder) write(ctx context.Context, round int, baseURL string) {
	op := history.Operation{Worker: round, Kind: history.Put, Key: historyKey, Value: strconv.Itoa(round)}
	got, err := h.send(ctx, &op, conclavePut(baseURL, historyKey, op.Value))
	switch {
	case err == nil:
		op.Outcome = history.Done
		op.Revision = revisionHeader(got, "ETag")
	case strings.Contains(got.body, `"outcome":"rejected"`):
		op.Outcome = history.Rejected
	default:
		op.Outcome = history.Unknown
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.history.Operations = append(h.history.Operations, op)
	if op.Acknowledged() {
		h.stats.Writes++
	}
}

// read reads the key, and records the operation if it returned a value or found no key.
func (h *historyRecorder) read(ctx context.Context, round int, baseURL string) {
	op := history.Operation{Worker: round, Kind: history.Get, Key: historyKey}
	got, err := h.send(ctx, &op, request{url: conclaveKeyURL(baseURL, historyKey)})
	switch {
	case err == nil:
		op.Outcome = history.Done
		op.Value = got.body
		op.Revision = revisionHeader(got, "ETag")
	case got.status == http.StatusNotFound:
		op.Outcome = history.Absent
	default:
		return // A failed read says nothing about the store.
	}
	op.StoreRevision = revisionHeader(got, "Conclave-Revision")
	h.mu.Lock()
	defer h.mu.Unlock()
	h.history.Operations = append(h.history.Operations, op)
	h.stats.Reads++
	if got.header.Get("Conclave-Served-By") != "" {
		h.stats.Forwarded++
	}
}

// send makes an operation's request, and sets the operation's times.
func (h *historyRecorder) send(ctx context.Context, op *history.Operation, r request) (response, error) {
	op.Start = time.Since(h.start)
	got, err := r.send(ctx, h.client)
	op.End = time.Since(h.start)
	return got, err
}

func revisionHeader(got response, name string) uint64 {
	return uint64(parseNumber(got.header.Get(name)))
}

// finish ends the rounds, reads at every member to find lost writes, and checks the history.
func (h *historyRecorder) finish(ctx context.Context) *historyStats {
	h.stopRounds()
	h.running.Wait()
	for _, m := range h.lab.members {
		h.read(ctx, 0, m.url(clientPort))
	}
	if err := h.check(); err != nil {
		saveErr := h.history.Save(h.lab.trial.Dir)
		h.stats.Violation = errors.Join(err, saveErr).Error()
	}
	return &h.stats
}

func (h *historyRecorder) check() error {
	if h.stats.Writes == 0 || h.stats.Reads == 0 {
		return errors.New("no write or no read succeeded, so the history proves nothing")
	}
	return h.history.Check()
}
