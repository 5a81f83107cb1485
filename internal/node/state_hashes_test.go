package node

import (
	"slices"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
)

func TestHashOfMixedVersionsIsNotReported(t *testing.T) {
	var h stateHashes
	h.add(&config.View{Index: entriesPerHash, Hash: config.Hash{1}})
	if fresh := h.takeUnreported(); len(fresh) != 0 {
		t.Errorf("takeUnreported() = %v, want none", fresh)
	}
	h.add(&config.View{Index: entriesPerHash, Hash: config.Hash{1}, HashVersion: config.HashVersion})
	if fresh, all := h.takeUnreported(), h.forStatus(config.NewState().View()); len(fresh) != 1 ||
		fresh[0].Version != config.HashVersion || len(all) != 1 {
		t.Errorf("with one hash version, takeUnreported() = %v and all() = %v", fresh, all)
	}
}

func TestHashesPickFirstEntryOfPeriod(t *testing.T) {
	var h stateHashes
	h.init(&Options{})
	state := config.NewState()
	// One write every 4 s is never idle, and takes over an hour to reach entriesPerHash.
	at := time.Date(2030, 1, 1, 11, 59, 45, 0, time.UTC)
	for index := raft.Index(1); index <= 9; index++ {
		e := &raft.Entry{Index: index, TimeMillis: uint64(at.UnixMilli()), ElapsedMillis: 4000}
		state.Apply(uint64(index), stampOf(e), config.Origin{}, nil)
		h.afterEntry(state, e)
		at = at.Add(4 * time.Second)
	}
	var got []raft.Index
	for _, hash := range h.takeUnreported() {
		got = append(got, hash.Index)
	}
	if want := []raft.Index{3, 5, 8}; !slices.Equal(got, want) {
		t.Errorf("hashed indexes: got %v, want %v", got, want)
	}
	if frozen := h.pendingChecksum(); frozen == nil || frozen.Index() != 5 {
		t.Errorf("pendingChecksum: got %+v, want the state at index 5, the first after noon", frozen)
	}
}
