// Package declared syncs a RaftCluster's declared access rules, sensitive prefixes and namespace quotas with its
// store. The RaftCluster's controller calls it with the admin token, whenever package plan says that a sync is due.
//
// Declared rules end when their declaration goes, so a sync marks them in their document: see access.MarkDeclared.
// Sensitive prefixes and quotas stay, because ending them would remove a protection.
//
// A sync writes only what differs, because an equal write takes a revision. Each write of an access document is
// conditional, and keeps the parts that the spec can't declare, such as tokens. A sync may end after any write:
// a permission that both the old and the new spec grant holds throughout, and the next sync finishes the work.
// The exception is a grant that moves into rules that the store refuses, because a rejection delays no revocation.
package declared
