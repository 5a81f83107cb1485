package replica

import (
	"errors"
	"log/slog"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// LoopOptions configure a Loop. A limit of zero selects its default.
type LoopOptions struct {
	// Core configures the Raft core. State is the storage's content at startup.
	Core  raft.Config
	State raft.State
	// Boot numbers this start of the member, and must be greater than every earlier start's number.
	// It is part of each request ID and proposal origin, so a reply or log entry from an earlier
	// start never matches a new request. Required.
	Boot uint64
	// MaxProposals and MaxProposalBytes limit the unanswered proposals. The defaults are
	// 8192 and 64 MiB. At most raft.MaxUnanswered of them are sent to the leader at a time;
	// the others wait.
	MaxProposals     int
	MaxProposalBytes int
	// BusyProposals is the number of proposals in flight from which new ones wait for up to two ticks, to share a
	// round of replication. Default 8.
	BusyProposals int
	// MaxReads bounds the read barriers that are not answered yet. Default
	// 65536.
	MaxReads int
	// A snapshot is taken when the log since the last one holds
	// SnapshotEntries entries or SnapshotBytes bytes, and at least a quarter as many
	// bytes as the last snapshot. Defaults 50000 and 64 MiB.
	SnapshotEntries int
	SnapshotBytes   int64
	// CommandBytes, unless nil, returns how many bytes a command counts towards SnapshotBytes. A
	// state machine with compressed commands returns their uncompressed size, so that SnapshotBytes
	// still bounds the replay at startup.
	CommandBytes func(command []byte) int
}

// Options configure a Replica and its Loop.
type Options struct {
	LoopOptions
	Storage      Storage
	Sender       Sender
	StateMachine StateMachine
	// SaveFork, unless nil, saves the state of a forked member (see raft.ParkForked). The leader's
	// snapshot replaces that state only after it has succeeded. The state machine's goroutine calls it.
	SaveFork func() error
	// TickInterval is the length of one tick. Default 10 ms.
	TickInterval time.Duration
	// Now is the clock that stamps a leader's entries. The default is time.Now, which includes a
	// monotonic reading.
	Now func() time.Time
	// MaxReceived bounds the messages that wait for the loop. Further messages are dropped. Default
	// 4096.
	MaxReceived int
	// MaxReceivedBytes bounds the total size of the entries and proposals in those messages. It
	// never drops a message that has neither, or the only message that has some. Default 64 MiB.
	MaxReceivedBytes int
	// Logger receives events for operators. By default nothing is logged.
	Logger *slog.Logger
}

func (o LoopOptions) withDefaults() LoopOptions {
	if o.MaxProposals == 0 {
		o.MaxProposals = 8192
	}
	if o.MaxProposalBytes == 0 {
		o.MaxProposalBytes = 64 << 20
	}
	if o.BusyProposals == 0 {
		o.BusyProposals = defaultBusyProposals
	}
	if o.MaxReads == 0 {
		o.MaxReads = 65536
	}
	if o.SnapshotEntries == 0 {
		o.SnapshotEntries = 50_000
	}
	if o.SnapshotBytes == 0 {
		o.SnapshotBytes = 64 << 20
	}
	return o
}

func (o Options) withDefaults() Options {
	o.LoopOptions = o.LoopOptions.withDefaults()
	if o.TickInterval == 0 {
		o.TickInterval = 10 * time.Millisecond
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.MaxReceived == 0 {
		o.MaxReceived = 4096
	}
	if o.MaxReceivedBytes == 0 {
		o.MaxReceivedBytes = 64 << 20
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o
}

// Validate returns an error if an option is missing or out of range.
func (o Options) Validate() error {
	switch {
	case o.Storage == nil:
		return errors.New("replica: Storage is missing")
	case o.Sender == nil:
		return errors.New("replica: Sender is missing")
	case o.StateMachine == nil:
		return errors.New("replica: StateMachine is missing")
	case o.Boot == 0:
		return errors.New("replica: Boot is missing")
	case o.TickInterval < 0 || o.MaxReceived < 0:
		return errors.New("replica: TickInterval and MaxReceived must not be negative")
	case o.MaxReceivedBytes < 0, o.MaxProposals < 0, o.MaxProposalBytes < 0, o.BusyProposals < 0,
		o.MaxReads < 0, o.SnapshotEntries < 0, o.SnapshotBytes < 0:
		return errors.New("replica: limits must not be negative")
	}
	return nil
}
