package machine

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// This file writes and reads the two kinds of stored results in a snapshot. A session holds the results of one
// member's proposals by sequence number, above the last that the member has answered; it deduplicates copies in
// the log. An idempotency record holds the result for a client's idempotency key; it deduplicates retries.

// sessionResultBytes is the size of one result in a snapshot: its sequence, its packed outcome and four more
// numbers of Result, eight bytes each.
const sessionResultBytes = 48

// encodeResults encodes the session's results in order of sequence. It returns each Result.Txn separately, in
// txns.
func (s *session) encodeResults() (out []byte, txns []txnResultFields) {
	for i := range uint64(len(s.results)) {
		at := s.answered + 1 + i
		r := s.result(at)
		if r.Outcome == model.OutcomeNothing {
			continue
		}
		for _, n := range [6]uint64{at, packOutcome(r), r.Revision, r.Current, r.CreateRevision, r.Version} {
			out = binary.BigEndian.AppendUint64(out, n)
		}
		if r.Txn != nil {
			txns = append(txns, txnResultFields{Sequence: at, Result: encodeTxnResult(r.Txn, nil)})
		}
	}
	return out, txns
}

// decodeResults reads what encodeResults wrote, and accepts nothing else.
func (s *session) decodeResults(data []byte) error {
	if len(data)%sessionResultBytes != 0 || len(data) > MaxUnanswered*sessionResultBytes {
		return fmt.Errorf("%w: %d bytes of results", model.ErrBadSnapshot, len(data))
	}
	last := s.answered
	for ; len(data) > 0; data = data[sessionResultBytes:] {
		sequence := binary.BigEndian.Uint64(data)
		packedOutcome := binary.BigEndian.Uint64(data[8:])
		r := model.Result{
			Outcome:        model.Outcome(packedOutcome),
			Changes:        uint32(packedOutcome >> outcomeBits),
			Revision:       binary.BigEndian.Uint64(data[16:]),
			Current:        binary.BigEndian.Uint64(data[24:]),
			CreateRevision: binary.BigEndian.Uint64(data[32:]),
			Version:        binary.BigEndian.Uint64(data[40:]),
		}
		validSequence := sequence > last && sequence-s.answered <= MaxUnanswered
		// Packing again detects bits that the conversions have dropped.
		validOutcome := packOutcome(r) == packedOutcome && isStorable(r.Outcome)
		if !validSequence || !validOutcome {
			return fmt.Errorf("%w: a result %d of sequence %d after %d",
				model.ErrBadSnapshot, packedOutcome, sequence, last)
		}
		last = sequence
		s.storeResult(sequence, r)
	}
	return nil
}

// isStorable reports whether a session may hold a result with this outcome.
func isStorable(o model.Outcome) bool {
	return o > model.OutcomeNothing && o <= model.LastOutcome && o != model.OutcomeUnknownCommand &&
		o != model.OutcomeForgotten
}

// encodeTxnResult appends a transaction's result to out. Bit 0 of the first byte is Succeeded, and its other
// bits are the high bits of Failed. The second byte is the low byte of Failed. Three numbers of eight bytes
// follow for each operation.
func encodeTxnResult(t *model.TxnResult, out []byte) []byte {
	succeeded := byte(0)
	if t.Succeeded {
		succeeded = 1
	}
	out = append(out, succeeded|byte(t.Failed>>8)<<1, byte(t.Failed))
	for _, o := range t.Operations {
		for _, n := range [3]uint64{o.Revision, o.CreateRevision, o.Version} {
			out = binary.BigEndian.AppendUint64(out, n)
		}
	}
	return out
}

// decodeTxnResult decodes the output of encodeTxnResult, and rejects any other input.
func decodeTxnResult(data []byte, level uint64) (*model.TxnResult, error) {
	const headerBytes, operationBytes = 2, 24
	bodyBytes := len(data) - headerBytes
	if bodyBytes < 0 || bodyBytes%operationBytes != 0 || bodyBytes > operationBytes*model.TxnLimit(level) {
		return nil, fmt.Errorf("%w: a transaction's result of %d bytes", model.ErrBadSnapshot, len(data))
	}
	t := &model.TxnResult{Succeeded: data[0]&1 == 1, Failed: int(data[0]>>1)<<8 | int(data[1])}
	if t.Failed >= model.TxnLimit(level) || (t.Succeeded && t.Failed != 0) {
		return nil, fmt.Errorf("%w: a transaction's result names condition %d", model.ErrBadSnapshot, t.Failed)
	}
	// Allocate once: repeated appends would leave spare capacity that no limit counts.
	t.Operations = slices.Grow(t.Operations, bodyBytes/operationBytes)
	for data = data[headerBytes:]; len(data) > 0; data = data[operationBytes:] {
		t.Operations = append(t.Operations, model.OperationResult{
			Revision: binary.BigEndian.Uint64(data), CreateRevision: binary.BigEndian.Uint64(data[8:]),
			Version: binary.BigEndian.Uint64(data[16:]),
		})
	}
	return t, nil
}

// readTxnResults reads the results of a session's transactions.
func (r *frameReader) readTxnResults(sess *session, count, level uint64) error {
	last := sess.answered
	for range count {
		var f txnResultFields
		if err := r.expect(frameTxnResult, &f); err != nil {
			return err
		}
		if f.Sequence <= last || sess.result(f.Sequence).Outcome == model.OutcomeNothing {
			return fmt.Errorf("%w: a transaction's result of sequence %d after %d", model.ErrBadSnapshot, f.Sequence,
				last)
		}
		last = f.Sequence
		txn, err := decodeTxnResult(f.Result, level)
		if err != nil {
			return err
		}
		sess.results[f.Sequence%uint64(len(sess.results))].Txn = txn
	}
	return nil
}

// outcomeBits is the width of a model.Outcome.
const outcomeBits = 8

// packOutcome packs a result's outcome and number of changes into one number, for the hash and for snapshots.
func packOutcome(r model.Result) uint64 { return uint64(r.Outcome) | uint64(r.Changes)<<outcomeBits }

// idempotencyFrameFields is the frame of an idempotency record.
type idempotencyFrameFields struct {
	Index       uint64
	AgeMillis   uint64
	Namespace   string
	Key         string
	Fingerprint []byte
	// Verdict is the output of packOutcome.
	Verdict        uint64
	Revision       uint64
	Current        uint64
	CreateRevision uint64
	Version        uint64
	// Txn is the output of encodeTxnResult, or nil if the result has no Txn.
	Txn []byte
}

// writeIdempotencyRecords writes the records in order of their log indexes.
func (s *Snapshot) writeIdempotencyRecords(out *frameWriter) (err error) {
	s.idempotency.Scan(func(index uint64, record *idempotencyRecord) bool {
		r := &record.result
		fields := idempotencyFrameFields{
			Index: index, AgeMillis: record.ageMillis, Namespace: record.name.namespace,
			Key: record.name.key, Fingerprint: record.fingerprint[:],
			Verdict: packOutcome(*r), Revision: r.Revision, Current: r.Current, CreateRevision: r.CreateRevision,
			Version: r.Version,
		}
		if r.Txn != nil {
			fields.Txn = encodeTxnResult(r.Txn, nil)
		}
		err = out.writeFrame(frameIdempotency, &fields)
		return err == nil
	})
	return err
}

// readIdempotencyRecord decodes and checks one record, and adds it to c.
func (r *frameReader) readIdempotencyRecord(c *contents, fields []byte) error {
	var f idempotencyFrameFields
	if err := decodeFrame(frameIdempotency, fields, &f); err != nil {
		return err
	}
	if err := errors.Join(model.CheckNamespace(f.Namespace), model.CheckIdempotencyKey(f.Key)); err != nil {
		return fmt.Errorf("%w: %w", model.ErrBadSnapshot, err)
	}
	record := &idempotencyRecord{
		index:     f.Index,
		ageMillis: f.AgeMillis,
		name:      idempotencyKey{f.Namespace, f.Key},
		result: model.Result{
			Outcome: model.Outcome(f.Verdict), Changes: uint32(f.Verdict >> outcomeBits),
			Revision: f.Revision, Current: f.Current, CreateRevision: f.CreateRevision, Version: f.Version,
		},
	}
	var last idempotencyRecord
	if _, before, ok := c.idempotency.byIndex.Max(); ok {
		last = *before
	}
	ordered := f.Index > last.index && f.AgeMillis >= last.ageMillis
	wellFormed := len(f.Fingerprint) == sha256.Size && packOutcome(record.result) == f.Verdict
	if !ordered || !wellFormed || !c.canRestoreIdempotencyRecord(record) {
		return fmt.Errorf("%w: a result %d of index %d and age %d, kept for a key of %q, follows index %d and age %d",
			model.ErrBadSnapshot, f.Verdict, f.Index, f.AgeMillis, f.Namespace, last.index, last.ageMillis)
	}
	copy(record.fingerprint[:], f.Fingerprint)
	if f.Txn != nil {
		var err error
		if record.result.Txn, err = decodeTxnResult(f.Txn, c.settings.FeatureLevel); err != nil {
			return err
		}
	}
	c.idempotency.add(record)
	return nil
}

// canRestoreIdempotencyRecord reports whether the store could have added record to those read so far.
func (c *contents) canRestoreIdempotencyRecord(record *idempotencyRecord) bool {
	if record.index > c.index || record.ageMillis > c.history.AgeMillis {
		return false // It is newer than the store.
	}
	if !isFinal(record.result.Outcome) {
		return false // Such an outcome is never recorded.
	}
	keyTaken := c.idempotency.byName[record.name] != nil
	return !keyTaken && !c.idempotency.isFull(record.name.namespace)
}
