package raft

import (
	"errors"
	"fmt"
)

// Random is the source of election jitter; *rand.Rand of math/rand/v2 is one.
type Random interface {
	// IntN returns a number in [0, n).
	IntN(n int) int
}

// Config configures a member, together with its stored State. A limit that is 0 gets its
// default.
type Config struct {
	// ID is the member's own ID. Required.
	ID MemberID
	// Boot numbers this start of the member. It must be greater than every earlier start's
	// number. Required.
	Boot uint64
	// Random is the source of election jitter. Required.
	Random Random
	// Log reads entries that have left memory. Required.
	Log LogReader
	// Chain, unless nil, lets members detect a forked history (see ParkForked). The storage must then
	// be able to install a snapshot at any index, also below its own snapshots.
	Chain ChainReader

	// ElectionTicksMin and ElectionTicksMax bound the random election timeout,
	// both included, in ticks. Defaults 15 and 30: 150-300 ms at 10 ms a tick.
	ElectionTicksMin int
	ElectionTicksMax int
	// HeartbeatTicks is the heartbeat interval in ticks, at most half of
	// ElectionTicksMin. Default 5.
	HeartbeatTicks int

	// StallTicks is how long a Write may take before the disk counts as stalled. A leader
	// with a stalled disk transfers leadership if a quorum of the others syncs quickly. Other
	// members with one don't campaign. The default is ten heartbeat intervals: 500 ms.
	StallTicks int
	// StallPauseTicks and FullPauseTicks are the minimum time between a member's attempts to
	// transfer leadership because its disk is stalled or full. The defaults are 1000 and
	// 6000: 10 s and a minute.
	StallPauseTicks int
	FullPauseTicks  int

	// MaxCommandBytes bounds one command. Default and limit
	// DefaultMaxCommandBytes.
	MaxCommandBytes int
	// MaxAppendBytes limits the entries of one AppendEntries and the proposals of one
	// Propose message. A message always holds at least one. The default is 1 MiB.
	MaxAppendBytes int
	// MaxInflightAppends and MaxInflightBytes bound what is sent to one
	// follower without an acknowledgement. Defaults 256 and 16 MiB.
	MaxInflightAppends int
	MaxInflightBytes   int
	// MaxUncommittedBytes limits the uncommitted part of a leader's log. It also roughly
	// limits the entries that the leader hasn't written to its own disk, committed or not.
	// Above it, the leader refuses proposals. The default is 64 MiB.
	MaxUncommittedBytes int
	// MaxWriteBytes limits the entries of one Write, and MaxApplyBytes limits one Ready's
	// Committed. Each holds at least one entry. Both default to 4 MiB.
	MaxWriteBytes int
	MaxApplyBytes int
	// CacheBytes is how much of the committed, durable log stays in memory for followers and
	// a state machine that lag a little. The default is 16 MiB.
	CacheBytes int
}

const mib = 1 << 20

// DefaultMaxCommandBytes is the maximum size of a command: 4 MiB.
const DefaultMaxCommandBytes = 4 * mib

// withDefaults returns the configuration with zero limits replaced.
func (c Config) withDefaults() Config {
	set := func(field *int, value int) {
		if *field == 0 {
			*field = value
		}
	}
	set(&c.ElectionTicksMin, 15)
	set(&c.ElectionTicksMax, 30)
	set(&c.HeartbeatTicks, 5)
	set(&c.StallTicks, 10*c.HeartbeatTicks)
	set(&c.StallPauseTicks, 1000)
	set(&c.FullPauseTicks, 6000)
	set(&c.MaxCommandBytes, DefaultMaxCommandBytes)
	set(&c.MaxAppendBytes, 1*mib)
	set(&c.MaxInflightAppends, 256)
	set(&c.MaxInflightBytes, 16*mib)
	set(&c.MaxUncommittedBytes, 64*mib)
	set(&c.MaxWriteBytes, 4*mib)
	set(&c.MaxApplyBytes, 4*mib)
	set(&c.CacheBytes, 16*mib)
	return c
}

// Validate returns one error that lists every invalid field.
func (c Config) Validate() error {
	c = c.withDefaults()
	var errs []error
	require := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	require(c.ID != NoMember, "ID is missing")
	require(c.Boot != 0, "Boot is missing")
	require(c.Random != nil, "Random is missing")
	require(c.Log != nil, "Log is missing")
	require(c.HeartbeatTicks > 0, "HeartbeatTicks %d is not positive", c.HeartbeatTicks)
	require(c.ElectionTicksMin >= 2*c.HeartbeatTicks,
		"ElectionTicksMin %d is less than twice HeartbeatTicks %d", c.ElectionTicksMin, c.HeartbeatTicks)
	require(c.ElectionTicksMax > c.ElectionTicksMin,
		"ElectionTicksMax %d is not above ElectionTicksMin %d", c.ElectionTicksMax, c.ElectionTicksMin)
	require(c.MaxCommandBytes > 0 && c.MaxCommandBytes <= DefaultMaxCommandBytes,
		"MaxCommandBytes %d is outside 1 to %d", c.MaxCommandBytes, DefaultMaxCommandBytes)
	for _, limit := range []struct {
		name  string
		value int
	}{
		{"StallTicks", c.StallTicks},
		{"StallPauseTicks", c.StallPauseTicks},
		{"FullPauseTicks", c.FullPauseTicks},
		{"MaxAppendBytes", c.MaxAppendBytes},
		{"MaxInflightAppends", c.MaxInflightAppends},
		{"MaxInflightBytes", c.MaxInflightBytes},
		{"MaxUncommittedBytes", c.MaxUncommittedBytes},
		{"MaxWriteBytes", c.MaxWriteBytes},
		{"MaxApplyBytes", c.MaxApplyBytes},
		{"CacheBytes", c.CacheBytes},
	} {
		require(limit.value > 0, "%s %d is not positive", limit.name, limit.value)
	}
	if len(errs) == 0 {
		return nil
	}
	return fmt.Errorf("raft configuration: %w", errors.Join(errs...))
}
