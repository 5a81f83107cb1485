// Package raft implements the Raft consensus algorithm as a deterministic state machine.
// The driver feeds it events and gets back the work to do. It starts no goroutine, reads no
// clock and does no I/O, and the driver supplies its randomness. The same inputs therefore
// give the same outputs, byte for byte.
//
// The exported names keep working in later releases, but the package is built for Conclave's
// node. The API for programs that use Conclave is pkg/client.
//
// It follows Ongaro and Ousterhout, "In Search of an Understandable Consensus
// Algorithm" (extended version, 2014, "the paper"), and Ongaro's dissertation
// "Consensus: Bridging Theory and Practice" (2014, "the thesis"). Comments name the
// section that a rule comes from. Where to find what:
//
//	raft.go         terms, roles and dispatch                5.1, 5.5, figures 2 and 4
//	election.go     pre-vote, votes, becoming a leader       5.2, 5.4.1, 5.6, thesis 9.6
//	campaign.go     longer waits for elections on slow disks
//	proposals.go    local and forwarded proposals            8
//	replication.go  AppendEntries both ways, commit rule     5.3, 5.4.2, figures 7 and 8
//	resend.go       how a leader tells lost entries from late ones
//	slow_entries.go refusing copies of a command that is still replicating
//	delivery.go     a leader whose heartbeats arrive, but not its entries
//	snapshot.go     InstallSnapshot both ways                7, figure 13
//	read.go         linearizable reads without a log entry   8, thesis 6.4
//	membership.go   configurations                           6
//	change.go       joint consensus, and                     6, figure 11, thesis 4,
//	                when a learner may vote                  thesis 4.2.1
//	transfer.go     leadership transfer                      thesis 3.10
//	fault.go        recovery of lost, acknowledged entries
//	disk.go         a disk that is full, or stalls
//	latency.go      how quickly each follower syncs entries
//	agreement.go    comparison of state hashes
//	parking.go      a member whose state differs
//	history.go      the leader's check of a member's history
//	fork.go         a member with another history
//	quiet.go        the ticks that an idle member may sleep through
//	quorum.go       the arithmetic of majorities
//	log.go          the log: a tail in memory over the disk  figure 6
//	tail.go         the newest entries, in memory
//	progress.go     what a leader knows of each follower     figure 2
//	state.go        what must outlive a crash                figure 2
//	message.go      the messages                             figures 2 and 13
//	clock.go        the leader's stamp on its entries
//	ready.go        work for the driver, and its reports
//	types.go        basic types: term, index, entry, reason
//	config.go, status.go, assert.go: options, status and invariants
//
// # Contract
//
// Inputs are Tick, Step, Propose, ReadIndex, ChangeMembership, TransferLeadership, Saved, StateHashed,
// StateStuck, Applied, SnapshotSaved, SnapshotSent, Compacted, ForkBackupSaved, SetTime, SetSpace and
// SetReclaiming. After one or many of them the driver calls Ready and does, in this order:
//
//  1. send Messages;
//  2. hand Write to the storage, which makes Writes durable one after the other;
//  3. once a Write is durable, send its Messages and call Saved with its ID;
//  4. apply Committed to the state machine in order, after Restore if there is
//     one, and call Applied. A Restore may rewind the state, so earlier entries
//     that are not applied yet must be dropped, or not reported;
//  5. answer Reads, once their index has been applied, and Results.
//
// A driver whose disk is busy asks for a Ready without a Write, and the next Write carries
// the accumulated work. Steps 2 and 4 may lag, as long as each stays in order. A leader sends
// entries while its own disk writes them, and an entry is committed once any majority has it
// on disk. A commit thus takes max(leader's disk, round trip + follower's disk), and doesn't
// wait for a slow leader's disk.
//
// Write IDs increase, and Saved(id) means that all Writes up to id are durable. Messages that
// depend on the disk (votes, vote requests and acknowledgements) are in a Write's Messages. A
// leader counts its own entries, and a candidate its own vote, only after Saved. A late report
// about overwritten entries therefore can't count for the entries that replaced them.
//
// Whatever else the driver stores must not get ahead of the hard state:
//
//   - Its own snapshot waits until Durable has reached the snapshot's index. Compaction follows the snapshot.
//   - A received snapshot has no effect until a Write installs it, together with its term.
//   - The record of the log's end (State.Watermark) follows the Write that it describes, and repeats its term and vote.
//   - A fork backup assumes no hard state, because no member starts from it. It must precede ForkBackupSaved.
//
// # Guarantees
//
// The properties of figure 3 always hold:
//
//   - Election Safety: a term has at most one leader.
//   - Leader Append-Only: a leader never removes an entry from its own log.
//   - Log Matching: logs that agree on an entry agree on all earlier ones.
//   - Leader Completeness: every later leader has every committed entry.
//   - State Machine Safety: all members apply the same entries in the same order.
//
// They also hold if disks lose their log, provided that the storage sets State.Faulty.
//
// The cluster elects a leader and answers requests while a majority of the voters can
// communicate, the healthy ones can outvote the faulty ones, and a Write takes less than eight
// election timeouts. A read barrier covers
// everything that was committed before it was requested. A refused request gets a Reason and
// has no effect; [ProposalResult] describes the one exception. Messages may be lost,
// repeated, delayed or reordered.
//
// A member whose state differs from the majority's is parked (Status.Parked) until another
// member's snapshot replaces its state. It applies nothing and never campaigns. If it is the
// leader, it steps down within an election timeout.
//
// If a majority's disks go back in time, committed entries may be lost. With Config.Chain, a member
// that still has them acknowledges nothing and passes no read barrier until it has the leader's history.
//
// # Restrictions
//
// The package never ranges over a map. It panics when an invariant breaks (assert.go),
// because continuing could destroy acknowledged data. Only package replica, tests and
// simulators should drive it.
//
// # The first configuration
//
// A cluster begins with entry 1 of term 0: the configuration, the same bytes on
// every member. It counts as committed from the start.
package raft
