// Package config is the configuration store: what a key is, what a command
// does to it, and how a caller reads and writes.
//
// It has two halves. State is a deterministic machine: the log hands it
// commands in order, and the same log gives the same bytes and the same hash on
// every member. It reads no clock, draws no random number, and nothing that a
// member's flags say changes what it does. Store is the half for callers: it
// checks a request, turns it into a command, has it replicated through the
// Replicator that it was given, and answers reads at the consistency asked for.
//
// Package document validates, patches and renders values. Apply never uses its
// parsers, so a library update can't make members diverge.
//
// What it promises
//   - One committed change is one revision, a number that only grows, however many
//     keys a transaction or rollback changes. A refused command changes nothing,
//     and what changes nothing takes no revision.
//   - A proposal is carried out once, however many copies of it the log holds, as
//     long as its member is among the 256 that proposed last.
//   - Reads never wait for writes. Everything applied up to a Publish is seen
//     through one immutable View, which is also what a snapshot is written from.
//   - What a key was, and what each revision changed, can be read back to
//     View.Oldest. History is kept within limits of its own; pruning it comes in
//     small steps and refuses no write.
//   - All limits are settings of the state itself. A namespace over its quota is
//     refused new bytes, and no other notices.
//   - A write with an idempotency key is carried out once, however often its
//     client sends it within the window.
//   - Every live value satisfied the schemas of its key's prefixes when it was
//     written or when they were attached. Values are validated where they are
//     proposed; Apply only sees to it that the schemas are still the same.
//   - After an access change, no write takes effect that the replaced rules decided.
//     The proposer decides (Authority); Apply only compares revisions.
//   - Waiting readers cost Apply nothing that grows with their number. A Follower
//     sees every revision in its scope, in order, once and whole; it holds a cursor
//     and no queue, so a slow one holds up nobody.
//   - A write whose outcome isn't known says so (ErrOutcomeUnknown) and is never
//     sent again from here.
//
// What it never does: it knows no network, no disk and no consensus, and never
// changes a value: bytes and media type are kept as they were given. No error
// quotes a value.
//
// internal/node drives State from the log and joins Store to consensus;
// internal/httpapi serves Store to clients.
//
// # Files
//
// A write passes through store.go, write.go, the log, apply.go and commit.go.
//
//	store, replicator            Store, its write methods, its link to the log
//	write                        the write path: decide, admit, validate, propose, retry
//	authority, permit            deciding a write; the decision in the log
//	access*, authors             access documents; the table of authors
//	release*                     named copies of a prefix, which outlive history
//	admission, dryrun            memory checks before a write; writes without effect
//	validate, schemacache        checking values against attached schemas
//	documents                    the link to package document
//	read, consistency            reads and their consistency levels
//	bounded, departures          read barriers shared by concurrent reads
//	list, cursor, past, diff     pages of keys, of history and of differences
//	watch, follow, hub           waiting readers and change streams
//	key, value, entry            names, values and their limits
//	command, codec, feature      commands, their encoding, feature levels
//	precondition, txn, rollback  conditions and multi-key commands
//	attach, settings             commands for schemas and settings
//	state, space, packed, view   State, a namespace, an entry in memory, View
//	apply, commit, result        applying one command
//	once                         deduplication of proposals
//	idempotency, fingerprint     deduplication of client retries
//	history, journal, block      past revisions
//	timeline                     revisions by namespace and by time
//	retention, cleanup           pruning
//	scrub                        detecting corrupted memory
//	snapshot, *_snapshot         writing snapshots
//	sections                     snapshot and scrub parts that feature levels add
//	restore*, recover            reading snapshots
//	errors                       errors, and whether the write was applied
package config
