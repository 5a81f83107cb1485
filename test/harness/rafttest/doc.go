// Package rafttest holds shared test helpers for the Raft packages: a scriptable cluster
// on virtual time (Cluster, RunScript), a conformance kit for storages, and an in-memory
// storage.
//
// It uses no clock or goroutine, and is deterministic except for one conformance test, which logs
// its random seed. Only tests import it.
package rafttest
