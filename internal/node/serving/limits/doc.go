// Package limits measures how much of each stored limit is in use: the quotas, the numbers of releases and
// channels, the access documents and the disks.
//
// [List] is the only source of the metric conclave_limit_used_ratio, of the warnings of "conclave status" and of
// the console's findings, so that they agree. [Advisor] says what fills a quota, also for a refused write.
// [UndoLimits] and [UndoWarning] say how large a delete may be if a rollback is to undo it.
//
// The package reads a view of the store, and changes nothing. Package gate supplies the caller's permissions.
package limits
