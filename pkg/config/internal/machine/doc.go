// Package machine is the store's deterministic state machine. The same log gives the same bytes and
// the same hash on every member. It has no clock, lock or goroutine, and parses no value.
// config.State publishes its state to readers.
//
// # Files
//
//	machine, frozen        Machine, Apply and the hash; the copy that readers get
//	apply*                 dispatch, and each family of commands
//	commit, events         recording a revision and its event
//	sessions, idempotency  deduplication of proposals and of client retries
//	retention, archive     pruning and purging history; the writes that outlive pruning
//	recovery               skipping revisions after a recovery or a restored backup
//	snapshot*, restore*    the snapshot format; snapshot_* write and read one part each
//	scrub                  detecting corrupted memory
//	testhooks              access for the tests of package config
package machine
