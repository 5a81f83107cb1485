// Package fleet simulates rollouts in a fleet whose pods come, go and crash. One seed drives every
// choice, and a simulated clock ticks once a second.
//
// It runs the real table, decision and choice (internal/node/rollout), the agent's verdicts
// (internal/agent/verdict), and the decisions of the ConfigChannel and the ConfigExport. Follow,
// scripts and agents of 0.3.0 are the agent's verdicts with less memory and fewer facts.
//
// # Promises
//
// promises.go checks them against what the programs really did:
//
//  1. Small blast. One reader at a time runs a bad change. That needs the step "1", a fault that
//     shows within the bake, and at most 64 documents. It doesn't count replacements, readers
//     that failed on the stable release, or exports that allow no trial.
//  2. Evidence. A rollout completes only if a reader of each changed document ran it for a whole
//     bake, or the result names the document as dropped. A new leader may drop one whose only reader
//     ended on the candidate unseen.
//  3. Blame. A good change completes. Ambiguous evidence may withdraw it: a reader vanishes or an
//     outage begins while it has the candidate, one name or readers without facts leave three times, or a
//     broken image arrives in an export's last step. During a rescue, such evidence halts the rollout.
//  4. No harm. A reader that fails without the candidate gets it, and keeps it. That needs an agent
//     with --copy, or an export.
//  5. Truth. The ConfigChannel isn't Synced while no reader of a document works, and a result says
//     if nothing read the change.
//
// At feature level 5, the first two hold only for a channel with one document, and the fourth doesn't.
// After an outage, a good change may then wait for a person.
//
// # Running it
//
//	make fleet SEEDS=20000
//	go test ./test/fleet -run TestSeeds -seed 17
//
// The second command replays a seed and prints its events. make fleet-mutants checks that the
// simulator catches each bug in the folder mutants.
package fleet
