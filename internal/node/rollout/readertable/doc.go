// Package readertable holds the leader's table of readers: which document each reader requests, and whether it
// accepted that document.
//
// A reader says on each render whether it accepted its document. The member that serves it
// makes a [Report] of that, and queues it in its [Outbox]. The leader adds each [Batch] of
// reports to its [Table], which has one [Row] for each reader and request. A row keeps the
// newest verdict, and a [History] of the events in earlier reports, such as restarts.
//
// [Table.List] shows the readers to people. [Table.Channel] gives them to package rollout,
// which decides what they mean for a rollout.
//
// The table is in memory only, so a new leader starts with an empty one. The package reads
// no clock and does no I/O. Members of different versions exchange Batch, Query and Page
// as JSON, so their fields keep their names.
package readertable
