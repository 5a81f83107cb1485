// Package fleet simulates rollouts in a fleet whose pods come, go and crash. One seed drives every
// choice, and a simulated clock ticks once a second. Reports may be late, repeated or out of order.
//
// It runs the real reader table (internal/node/rollout/readertable), the rollout decision and choice of release
// (internal/node/rollout), the agent's verdicts (internal/agent/verdict), and the decisions of the ConfigChannel
// and ConfigExport controllers. It models client.Follow and scripts as agents that save less state and report less.
//
// It models no edits of a ConfigExport, which the table tests and the model tests of package configexport cover. Its
// pods are ready within 18 s.
//
// # Promises
//
// The simulator checks these promises against what the simulated programs really did. The baseline workload is a
// second copy of an export's workload that runs without Conclave.
//
//  1. Small blast. One reader at a time runs a bad change.
//  2. Evidence. A rollout completes only if a reader of each changed document ran it for a whole
//     bake, or the result says why none did.
//  3. Blame. Only an external cause, such as an outage, withdraws a good change.
//  4. No harm. A reader that fails without the candidate gets it, and keeps it.
//  5. Truth. Nothing is Synced while its readers fail, and each endless wait names a remedy.
//  6. Floor. An export's workload isn't below both the baseline workload and its minimum for more than 90 s.
//  7. Arrival. If the baseline workload ends healthy on the version in git, so does the protected workload.
//
// "Seven promises" in docs/reference/rollouts.md lists every exception that the checks
// allow. Before you add one, look for a better rule in the product. A workload that was scaled during its run is
// also exempt from promise 1, from the deadline of a rescue, and from the check of Synced.
//
// After each decision of a ConfigExport, the simulator also calls trial.CheckInvariants.
//
// # Files
//
// Start at [Run]. A seed chooses what happens:
//
//	scenario.go   the policy, the apps and the change
//	events.go     restarts, scaling, drains, outages and people
//
// These files model Conclave's environment:
//
//	app.go        an app's manifest
//	program.go    its faults, and the exits that it has on every version
//	workload.go   the controllers and the scheduler of Kubernetes
//	pod.go        the kubelet
//	startup.go    init containers, readiness gates and minReadySeconds
//	objects.go    all of that as API objects
//
// These drive Conclave's decisions:
//
//	store.go      the channel's replicated record
//	member.go     the readers' long polls
//	leader.go     their reports, and the rollout's decision
//	operator.go   the ConfigChannel, git and Prometheus
//	export.go     the ConfigExports of a workload
//	reader.go     agents and other readers
//
// These files check the run:
//
//	history.go    what really happened
//	promises.go   promises 1 to 5
//	baseline.go   promises 6 and 7
//	waits.go      rollouts that never end
//	excuses.go    the documented exemptions from promise 3
//	limits.go     the documented exemptions from promises 6 and 7
//	rules.go      the rules for trials that no promise implies
//	retries.go    the rules for retries and second commits
//	outcome.go    how the run ended, and why
//
// # Running it
//
//	make fleet SEEDS=20000
//	go test ./test/sim/fleet -run TestSeeds -seed 17 -v
//
// The first command counts the outcomes by their causes. The second replays a seed and prints its
// events. make fleet-mutants checks that the simulator or a table test catches each bug in the folder mutants.
package fleet
