package logcmd_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
)

func TestEncodeRejectsInvalidTransactions(t *testing.T) {
	many := make([]config.Operation, config.MaxTxnOperations/2+1)
	for i := range many {
		many[i] = getOp(fmt.Sprint("k", i))
	}
	conditions := make([]config.Condition, config.MaxTxnOperations+1)
	for i := range conditions {
		conditions[i] = config.Condition{Key: "a", Is: config.IfExists()}
	}
	one := []config.Operation{getOp("a")}
	for says, txn := range map[string]config.Txn{
		"invalid namespace":      {Namespace: "P", Then: one},
		"it has 0 operations":    {Namespace: "pay", If: conditions[:1]},
		"it has 1002 operations": {Namespace: "pay", Then: many, Else: many},
		"it has 1001 conditions": {Namespace: "pay", If: conditions, Then: one},
		"invalid key":            {Namespace: "pay", Then: []config.Operation{getOp("a//b")}},
		"invalid condition":      {Namespace: "pay", If: []config.Condition{{Key: "a"}}, Then: one},
		`key "a" appears in more than one operation of a branch`: {
			Namespace: "pay", Then: []config.Operation{getOp("a"), delOp("a")},
		},
		`key "a": only a put takes a value`: {
			Namespace: "pay",
			Else:      []config.Operation{{Kind: config.OperationDelete, Key: "a", Value: []byte("v")}},
		},
		`kind 9 of key "a" is unknown`: {
			Namespace: "pay", Then: []config.Operation{{Kind: 9, Key: "a"}},
		},
		"invalid media type": {
			Namespace: "pay",
			Then:      []config.Operation{{Kind: config.OperationPut, Key: "a", MediaType: "text"}},
		},
	} {
		if command, err := txn.Encode(); command != nil || !errors.Is(err, config.ErrInvalid) ||
			!strings.Contains(err.Error(), says) {
			t.Errorf("Encode = %v, want an error that says %q", err, says)
		}
	}
	large := config.Txn{Namespace: "pay", Then: []config.Operation{
		putOp("a", strings.Repeat("v", config.MaxValueBytes)), putOp("b", strings.Repeat("v", config.MaxValueBytes)),
	}}
	if _, err := large.Encode(); !errors.Is(err, config.ErrTooLarge) {
		t.Errorf("two of the largest values: %v", err)
	}
	if _, err := (&config.Put{Namespace: "pay", Key: "a", If: config.IfVersion(1)}).Encode(); !errors.Is(err,
		config.ErrInvalid) {
		t.Errorf("a put with a condition of transactions: %v", err)
	}
}

// TestATransactionWithMoreThanItShouldHaveIsMalformed hides an element in an inner
// array, which a decoder may pass over.
func TestATransactionWithMoreThanItShouldHaveIsMalformed(t *testing.T) {
	txn := config.Txn{
		Namespace: "pay",
		If:        []config.Condition{{Key: "a", Is: config.IfAbsent()}},
		Then:      []config.Operation{putOp("a", "")},
	}
	command := encode(t, &txn)
	condition := []byte{0x93, 0xa1, 'a', 1, 0}
	at := bytes.Index(command, condition)
	if at < 0 {
		t.Fatalf("%x has no condition %x", command, condition)
	}
	longer := bytes.Clone(command[:at])
	longer = append(append(longer, 0x94, 0xa1, 'a', 1, 0, 0), command[at+len(condition):]...)
	l := newLog(t)
	if got := l.State.Apply(1, config.Stamp{}, config.Origin{}, longer); got.Outcome != config.OutcomeMalformed {
		t.Errorf("%+v", got)
	}
	if got := l.State.Apply(2, config.Stamp{}, config.Origin{}, command); got.Outcome != config.OutcomeApplied {
		t.Errorf("as it should be: %+v", got)
	}
	for i := range command {
		command[i] = 0xee
	}
	l.State.Publish()
	if e := l.State.View().Get("pay", "a"); e == nil || e.MediaType != "text/plain" {
		t.Errorf("the state holds on to the command: %+v", e)
	}
}

// Encode must reject the transaction without copying its values.
func TestATransactionOfTheLargestValuesSaysThatItIsTooLarge(t *testing.T) {
	txn := config.Txn{Namespace: "pay", Idempotency: "i"}
	value := make([]byte, config.MaxValueBytes)
	for i := range config.MaxTxnOperations {
		txn.Then = append(txn.Then, config.Operation{Kind: config.OperationPut, Key: fmt.Sprint(i), Value: value})
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := txn.Encode()
	runtime.ReadMemStats(&after)
	if !errors.Is(err, config.ErrTooLarge) || !strings.Contains(err.Error(), "the limit is 4194304") {
		t.Errorf("Encode = %v", err)
	}
	if made := after.TotalAlloc - before.TotalAlloc; made > 1<<20 {
		t.Errorf("Encode allocated %d bytes", made)
	}
}

// This test applies commands that no Store proposes: arrays that are small when encoded, and huge when decoded.
// Apply must not allocate their elements.
func TestATransactionOfCountlessElementsIsRefusedAtOnce(t *testing.T) {
	const elements = config.MaxCommandBytes - 100
	header := binary.BigEndian.AppendUint32([]byte{0xdd}, elements)
	nils := append(header, bytes.Repeat([]byte{0xc0}, elements)...)
	pairs := append(binary.BigEndian.AppendUint32([]byte{0xdf}, elements/2),
		bytes.Repeat([]byte{0xa0, 0xc0}, elements/2)...)
	short := append([]byte{0xdc, 0, 129}, bytes.Repeat([]byte{0xc0}, 129)...)
	none, begin := []byte{0xc0}, []byte{4, 1, 0x94, 0xa1, 'n'}
	for name, parts := range map[string][][]byte{
		"conditions": {begin, nils, none, none}, "operations": {begin, none, nils, none},
		"alternatives": {begin, none, none, nils},
		"a map":        {begin, none, pairs, none}, "one too many": {begin, none, short, none},
		"nils": {begin, none, {0x91, 0xc0}, none}, "nothing more": {begin, none, {0x91}},
	} {
		l := newLog(t)
		command := slices.Concat(parts...)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := l.State.Apply(1, config.Stamp{}, config.Origin{}, command)
		runtime.ReadMemStats(&after)
		if got.Outcome != config.OutcomeMalformed {
			t.Errorf("%s: %+v", name, got)
		}
		if made := after.TotalAlloc - before.TotalAlloc; made > 1<<20 {
			t.Errorf("%s: %d bytes allocated for a command of %d", name, made, len(command))
		}
	}
}
