// Package raftscript runs scripts against Raft cores on virtual time, with a
// simulated network and disks. It checks Raft's safety rules after each step.
// rafttest.RunScript documents the commands.
//
// It is deterministic: no clock, no goroutine, no global randomness. Tests use it
// through rafttest. The console's tour uses it too, so it imports no test package.
// It trusts its scripts: callers validate anything that comes from a user.
package raftscript
