// Package gate is the only way from a client's request to the store. It identifies the
// caller, decides on access, applies limits and timeouts, waits for changes and writes
// the audit log. Package httpapi parses requests and encodes replies around it.
//
// A request takes these steps:
//
//  1. [Gate.Enter] counts it against the limit of concurrent requests.
//  2. [Gate.Begin] identifies the caller and returns a [Call].
//  3. [Call.Admit] checks the permissions that the request needs. Until then, the
//     call refuses every read and write.
//  4. The handler reads or writes through the call, or waits with [Call.Wait]. Each read is
//     checked against rules at least as new as its data. Each write is checked against
//     the rules under which it will be applied.
//  5. [Call.End] counts and audits the decision.
//
// A "need" is a required permission on a key or prefix (access.Need). The gate doesn't compare a read with the
// needs that Admit checked. A handler must touch only the keys that its needs name, even though a view holds all
// keys.
//
// Writes are typed methods, so no handler can pass a context without the caller's permissions. [Call.Wait] gives its
// callback read options instead of a view, because a render needs a second view when another request abandons the
// shared one.
//
// What concerns rollouts and needs no Call is in the packages rollout, readerdoc, pending and withdrawn. Package lint
// checks the content of a change.
//
// The files:
//
//	gate.go            Gate, its options, load and draining
//	limits.go          limits on requests, streams, bodies and replies
//	call.go            Call: its start and end, and the caller's identity
//	decide.go          the access decision, and its rechecks
//	catchup.go         the read barrier before a denial
//	denial.go          what a denial says, and what an error must hide
//	sensitive.go       sensitive prefixes in headers and errors
//	audit.go           decision counts, request IDs and audit lines
//	read.go            View, Get, List and Render
//	effective.go       what the readers of some layers get, and edits that store nothing
//	preview.go         what a rollout or a write would change for readers
//	forward.go         what a call needs when a peer serves its read
//	readers.go         Report and Readers
//	write.go           Put, Delete, Txn and the other writes
//	release.go         MakeRelease, and the name of a generated release
//	inspect.go         the findings of a dry run
//	revert.go          Revert, and the permissions that a revision's keys need
//	activity.go        changes across namespaces, and revisions by time
//	channel.go         changes of channels, and the progress of their rollouts
//	overview.go        the channels of all namespaces, with their pending keys and readers
//	channel_render.go  renders through a channel
//	rollout_action.go  promote, withdraw and the other actions on a rollout
//	rollout_start.go   the start of a rollout, and its release
//	approval.go        who may approve a rollout, or change a channel that has approvers
//	lint.go            refusing a harmful change unless it is forced, and the warnings of a change
//	access.go          changes of access rules, and questions about them
//	wait.go            Wait: a read that waits for a change
//	follow.go          Follow: every revision under a prefix
package gate
