// Package mvcc holds the store's data in memory: live keys and their past versions. One goroutine
// writes; readers use copies from Freeze. It knows no commands.
//
// Package config aliases Release, AttachedSchema, Undo and Purged, so an exported method or field
// of these types is public API. Internal operations are therefore plain functions.
//
// # Files
//
//	namespace, entry  a namespace's content; a packed version of a key
//	journal*          past revisions, their blocks, and gaps after a restore
//	history, floor    the size of history; the compaction revision of each namespace
//	archive           the last writes of each key below the floor
//	delta*            old versions of a large value, as edits
//	diff              the keys that differ between revisions
//	release*          named copies of a prefix, and the versions that they share
//	authors           reference-counted names
//	testhooks         corruption for tests of the scrub
package mvcc
