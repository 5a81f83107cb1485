// Package fleet simulates rollouts in a fleet whose pods come, go and crash. One seed drives every
// choice, and a simulated clock ticks once a second. Reports may be late, repeated or out of order.
//
// It runs the real table of readers (internal/node/readertable), the decision and choice
// (internal/node/rollout), the agent's verdicts (internal/agent/verdict), and the decisions of
// the ConfigChannel and the ConfigExport. Follow, scripts and agents of 0.3.0 are the agent's
// verdicts with less memory and fewer facts.
//
// # Promises
//
// promises.go checks them against what the programs really did:
//
//  1. Small blast. One reader at a time runs a bad change.
//  2. Evidence. A rollout completes only if a reader of each changed document ran it for a whole
//     bake, or the result names the document as dropped.
//  3. Blame. A good change completes, unless the evidence is ambiguous.
//  4. No harm. A reader that fails without the candidate gets it, and keeps it.
//  5. Truth. The ConfigChannel isn't Synced while no reader of a document works, and a result says
//     if nothing read the change.
//
// "Limits of the promises" in docs/understand/rollouts.md lists every exception that the checks allow. Add a
// new exception there too.
//
// # Running it
//
//	make fleet SEEDS=20000
//	go test ./test/fleet -run TestSeeds -seed 17
//
// The second command replays a seed and prints its events. make fleet-mutants checks that the
// simulator catches each bug in the folder mutants.
package fleet
