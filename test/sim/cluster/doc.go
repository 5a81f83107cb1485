// Package cluster runs a whole cluster in one goroutine. Real nodes (the Raft core in its replica.Loop,
// and a config.State) use a simulated network, disk and clock. One seed drives every choice, so a
// seed reproduces a run exactly.
//
// # A run
//
//  1. The seed selects the options: the number of members, their timeouts and limits, the faults and
//     their rates, and the workload. It may add a scenario: a pattern of faults that chance would
//     rarely produce.
//  2. In the safety phase, anything may fail.
//  3. In the liveness phase, all faults end. Within livenessTimeouts election timeouts there must be
//     a leader, every member must serve a write and a read, and all states must be equal.
//  4. Some seeds add a restore phase: all disks are restored, a minority from a later moment (restore.go).
//  5. Some seeds end with slow disks on all members. The cluster must keep its leader, and elect another
//     after that leader's crash (slow_disks.go).
//  6. Some seeds end with large values on narrow links, each of which must cross a link once (narrow_links.go).
//
// Clients read, write, swap, delete and run transactions. Some use idempotency keys and resend a write
// whose response was lost, usually to another node and sometimes much later. Watchers follow a prefix
// and resume on one node after another.
//
// # Oracles
//
// After every step, the oracles check what nodes emit: messages, disk writes, entries to apply and
// responses. They read a core's internal state only where no output shows it. Results and watch
// events are compared with a model of the store. oracle.go lists the checks.
//
// # Running it
//
// Run simulates one seed and returns a Report. This command runs seeds 1 to 1000:
//
//	go test ./test/sim/cluster -run TestSeeds -seeds 1000 -first 1 -stop-at-first-failure
//
// A failure prints "FAILED seed=", the broken rule, the last events and a command to replay it:
//
//	go test ./test/sim/cluster -run TestSeeds -seed 17 -args -trace
//
// To run seeds without recompiling, build the test with go test -c; add -overlay for a changed core.
// -workers limits the seeds that run in parallel. The default is one for each core.
//
// # Limits
//
// A run never reads a clock, opens a file or socket, or starts a goroutine. Only tests import the package.
//
// It doesn't simulate corrupt bytes. It assumes that storage discards a torn transaction when it opens,
// which rafttest's conformance tests require. A write of several transactions may keep its first entries.
package cluster
