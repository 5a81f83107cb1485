package cluster

import (
	"fmt"
	"strings"
)

// Counter identifies a kind of event that the simulator counts. The counts show coverage: a run proves nothing
// about an event that never happened in it.
type Counter int

// The counters. counterNames describes them, in the same order. Each Fault counter counts the injections of one
// faultKind.
const (
	Elections Counter = iota
	Campaigns
	Votes
	Acknowledgements
	MembershipChanges
	Truncations
	Snapshots
	Installs
	Restores
	// A stream is the transfer of a snapshot. A late stream arrived although its sender saw it fail.
	Streams
	StreamsFailed
	StreamsLate
	Writes
	CrashesBeforeWrite
	CrashesAfterWrite
	WritesTorn
	MessagesDelivered
	MessagesDropped
	MessagesCut
	MessagesRepeated
	MessagesShortened
	WritesAcknowledged
	WritesRefused
	WritesRefusedFull
	WritesUnknown
	WritesUnknownApplied
	// CopiesApplied counts the applications of a command's duplicate in the log.
	CopiesApplied
	Transactions
	Repetitions
	KeysMisused
	WatchesFollowed
	WatchesSynced
	RevisionsDelivered
	Bookmarks
	Resyncs
	ReadsAnswered
	ReadsRefused
	// ReadsElsewhere counts the reads that a node other than the leader served.
	ReadsElsewhere
	Conflicts
	MembershipRequestsDone
	AdminRequestsRefused
	AdminRequestsUnknown
	TransfersDone
	Wipes
	FaultCrash
	FaultRestart
	FaultPause
	FaultIsolate
	FaultSplit
	FaultBridge
	FaultOneWay
	FaultSlowLinks
	FaultStall
	FaultSlowDisk
	FaultSlowApply
	FaultBurst
	FaultClock
	FaultForget
	FaultFull
	DisksRecovered
	FaultTamper
	StatesTampered
	// Parkings counts the members that were quarantined for a corrupt state.
	Parkings
	// Adoptions counts the snapshots that a member installed while it kept its log.
	Adoptions
	AccessRaces
	PrunedReleasesRead
	ChannelsRead
	Purges
	// Evictions counts how often the history's size limit removed old revisions.
	Evictions
	ResyncsAfterPurges
	CompressedCommands
	ForksSaved
	FaultAllDisksSlow
	FaultAllLinksNarrow
	QueuesOverflowed
	// Raises counts the runs whose store reached feature.RetentionLevel.
	Raises
	ArchivedVersionsRead
	// SnapshotsBeforeTerm counts the snapshots that overtook the write of a new term.
	SnapshotsBeforeTerm
	// Collections counts the steps that left proposals waiting for a larger batch.
	Collections
	// numCounters is the number of counters.
	numCounters
)

var counterNames = [numCounters]string{
	"elections", "candidacies", "votes", "acknowledged appends", "committed configurations", "truncations",
	"snapshots", "installed snapshots", "restores", "snapshot streams",
	"failed streams", "streams that arrived all the same",
	"disk writes", "crashes with a lost write", "crashes with a kept write", "of those with a part of it",
	"messages delivered", "dropped", "cut", "repeated", "shortened",
	"writes acknowledged", "refused", "refused for a full disk", "of unknown outcome", "of those applied",
	"copies in the log", "transactions", "writes sent again", "idempotency keys used for two",
	"watches", "states that watches begin with", "revisions told", "bookmarks", "resyncs",
	"reads answered", "reads refused", "reads at others than leaders", "conflicts",
	"changes of membership done", "refused", "unknown", "transfers done", "wipes",
	"crashes", "restarts", "pauses", "isolations", "splits", "bridges", "one-way cuts", "slow links",
	"disk stalls", "slow disks", "slow state machines", "tick bursts", "clock changes",
	"disks that forgot", "full disks", "members whole again",
	"attempts to tamper", "states tampered with", "members parked",
	"adopted snapshots", "writes decided by replaced rules",
	"reads of releases older than history", "reads of channels",
	"purges", "floors raised by the size limit", "resyncs after purges", "compressed commands", "forks saved",
	"phases with all disks slow", "phases with all links narrow", "messages dropped by a full queue",
	"raises to level 9", "reads of archived versions", "snapshots that overtook a term",
	"steps with collected proposals",
}

// String is the counter's name.
func (c Counter) String() string { return counterNames[c] }

// Counts holds the value of every Counter.
type Counts [numCounters]uint64

func (w *world) count(c Counter) { w.counts[c]++ }

// Add adds another run's counts.
func (c *Counts) Add(other *Counts) {
	for i := range c {
		c[i] += other[i]
	}
}

// String lists all counts, separated by commas.
func (c *Counts) String() string {
	texts := make([]string, numCounters)
	for i, n := range c {
		texts[i] = fmt.Sprintf("%d %v", n, Counter(i))
	}
	return strings.Join(texts, ", ")
}
