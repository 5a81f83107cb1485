// Package config is the configuration store. It defines keys, revisions and commands,
// and serves reads and writes.
//
// It has two halves:
//   - State is a deterministic state machine. The same log gives the same bytes and the
//     same hash on every member. State reads no clock, random number or local setting.
//   - Store serves callers. It checks a write, encodes it as a command and proposes it
//     through a Replicator. It answers reads at the requested consistency.
//
// Package document validates, patches and renders values. Apply never uses its
// parsers, so a library update can't make members diverge.
//
// What it promises
//   - Each committed change takes one revision, however many keys it changes. Revisions
//     only grow. A command that is refused or changes nothing takes none.
//   - A proposal takes effect once, even if the log holds several copies of it. The
//     state remembers the last 256 members that proposed.
//   - Reads never wait for writes. They use an immutable View, as snapshots do.
//   - A namespace can be read back to View.Floor. History has its own limits. Above its
//     size, the namespace that holds most loses its oldest revisions. Pruning runs in
//     small steps and never refuses a write.
//   - Quotas and history limits are replicated settings. A namespace over its quota
//     can't add bytes, and doesn't affect other namespaces.
//   - A write with an idempotency key takes effect once within the key's window.
//   - Every live value satisfied the schemas of its prefixes when it was written, or when
//     they were attached. The proposer validates; Apply only checks that the schemas
//     haven't changed since.
//   - After an access change, no write takes effect that the old rules allowed. The
//     proposer decides (see Authority); Apply only compares revisions.
//   - The cost of Apply doesn't grow with the number of waiting readers. A Follower gets
//     every revision in its scope once, whole and in order. A slow one delays nobody.
//   - Only a few searches, rollbacks and new releases run at a time. Others wait.
//   - A write without a known result returns ErrOutcomeUnknown. Store never sends it again.
//
// What it never does: it uses no network or disk, and implements no consensus. It never
// changes a value's bytes or media type. No error quotes a value.
//
// internal/node drives State from the log and connects Store to consensus.
// internal/node/httpapi serves Store to clients.
//
// # Files
//
// A write passes through store.go, write.go, the log, apply.go and commit.go.
//
//	store, replicator            Store, its write methods, its link to the log
//	write                        the write path: authorize, reserve, validate, propose
//	authority, permit            authorizing a write; that decision in the log
//	access*, authors             access documents; the table of authors
//	release*                     named copies of a prefix, which outlive history
//	channel*                     the release that each reader of a prefix gets
//	admission, turns             memory checks before a write; limits on bulk work
//	kept_share                   each namespace's share of the kept answers
//	dryrun, inspect*             writes without effect; what they would break
//	reason, revert               a write's message; undoing one revision
//	validate, schemacache        checking values against attached schemas
//	documents                    the link to package document
//	read, consistency            reads and their consistency levels
//	bounded, readbatcher         read barriers shared by concurrent reads
//	list, search, cursor         pages of keys
//	past, diff                   reads of history; differences
//	unchanged                    whether a prefix has changed since a revision
//	watch, follow, hub           waiting readers and change streams
//	place                        each namespace's share of the waiting readers
//	key, value, entry            names, values and their limits
//	command*, codec, feature     commands and their table, their encoding, feature levels
//	precondition, txn, rollback  conditions and multi-key commands
//	txn_limit                    the size of a transaction at each feature level
//	attach, settings             commands for schemas and settings
//	state, space, packed, view   State, a namespace, an entry in memory, View
//	apply, commit, result        applying one command
//	once                         deduplication of proposals
//	idempotency, fingerprint     deduplication of client retries
//	history, journal, block      past revisions
//	delta*                       old versions of a large value, as edits of an earlier one
//	timeline, activity           revisions by namespace and by time
//	event*                       what a revision did to a channel, a schema or rules
//	floor, history_share         where a namespace's history starts; its size
//	retention, cleanup, purge    pruning
//	scrub                        detecting corrupted memory
//	snapshot, *_snapshot         writing snapshots
//	sections                     snapshot and scrub parts that feature levels add
//	restore*                     reading snapshots
//	recover, reopen              skipping revisions after a recovery or a restored backup
//	errors                       errors, and whether the write was applied
package config
