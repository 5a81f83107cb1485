// Package trial decides how ConfigExports with spec.rollout test a candidate and deliver it. It aims to reject a
// change only if the change is worse than the running configuration. While the evidence is unclear, a trial waits, and
// an update is rejected as inconclusive. [Observe] and [ReplicaSet] translate from and to Kubernetes objects. Nothing
// here does I/O or reads a clock. Package configexport and the fleet simulator call it.
//
// # Terms
//
//   - A group is the exports that share a channel and a workload. One decision serves them all.
//   - The shared objects are the ConfigMaps and Secrets that the workloads' own pods read.
//   - The stable content is the content that the pods run today, and the candidate is new content. Messages call the
//     former the current or previous content, because it may have come untried with a pod template.
//   - An offer names the candidate and the terms for trying it. The channel makes it in a rollout, and the group itself
//     after an edit (own.go).
//   - An attempt runs the candidate first in a trial, a ReplicaSet of extra (canary) pods that read a copy, and then
//     in the update, which shares it and replaces the workloads' own pods. Only Deployments have trials.
//   - A trial yields, by scaling to zero, while the workload's own pods lack a node or quota. A trial that finds no
//     capacity may be waived (mayWaive), and the update then begins without it.
//   - A bake is the time for which pods must work without a break. The last bake follows the update. A rescue
//     and a revert to recent values begin the update after a shorter bake (requiredBake).
//   - An outage is a failure of a workload on the stable content. A rescue updates such a workload early, as it does
//     one whose pods need a key that only the candidate has.
//   - A baseline exit is a container exit from which pods recover on the stable content. It isn't a failure, unless
//     it happens more often than there.
//   - A verdict is an export's report to its channel.
//
// # One decision
//
// [Decide] decodes each status.rollout into a groupState (status.go, state.go), and chooses an offer. In decide,
// followOffer then takes the transitions that the offer causes, and the step of the resulting phase takes those that
// the pods cause. Last, each export gets its verdict and its encoded status.
//
//	phase     shared objects  trial pods       step                    its main state
//	Idle      stable          none             decideWithoutCandidate  outage, baselineExits
//	Trial     stable          run, or yield    decideTrial             the same, attempt, candidate
//	Updating  candidate       finish the bake  decideUpdate            attempt, update
//	Updated   candidate       finish the bake  decideUpdate            attempt, update
//	Rejected  stable          none             repeatRejection         rejection
//
// Idle is stored as an empty phase. Rejected has the step of Idle once the candidate isn't offered. A rollback is no
// phase: it runs in Idle, Trial or Rejected while sharedAt is set (planRollback).
//
// # Transitions
//
// transitions.go has a function for each. While decoding, expireResults leads from Rejected to Idle if the wanted
// content has changed, unless the rejected rollout still runs. Then followOffer takes the first of these that applies:
//
//	from      when                                                        to        by
//	any       the offer has a new ID, or the same ID with other content   Idle      forgetCandidate
//	Rejected  it is offered again after a halt, and shouldTryAgain holds  Idle      retryCandidate
//	Rejected  otherwise, even after the rollout's end                     Rejected
//	any       no rollout runs: it was completed or withdrawn              Idle      forgetCandidate
//	any       the rollout offers no change for a monitored workload       Idle      endAttempt
//	Updat*    the offer allows neither an update nor a rescue             Idle      endAttempt
//	Updat*    a changed export's status doesn't record the update         Trial     beginTrial
//
// The step may then take more, so one decision can lead from Idle through Trial to Updating:
//
//	Idle      a candidate changes a monitored workload                    Trial     beginTrial
//	any       an export's object can't hold the candidate                 Rejected  reject
//	Trial     a trial pod has failed, and its workload works              Rejected  reject
//	Trial     each trial has passed, is waived or is not allowed, and     Updating  beginUpdate
//	          the offer allows the update (bakeTrials)
//	Updating  all pods are replaced, and enough of them work              Updated   completeUpdate
//	Updating  a rescue without a trial fails too, for candidateTurn       Trial     returnToStable
//	Updat*    a second failure beyond the tolerance, a failed trial pod,  Rejected  reject
//	          or kubectl rollout undo
//
// Updat* stands for Updating and Updated. Anything else stays in its phase: a blocked trial or update, and a trial
// that fails while its workload doesn't work either (compareWithStable). Updated doesn't end by itself. The store's
// leader times the last bake, and completes the rollout. For an edit, recordOwnTrial sets Passed, and the caller then
// treats the content as stable.
//
// The shared objects follow a step's transition one decision later, after the status is stored. So the operator can
// still roll back after a crash at any write. Only a failed trial pod takes the candidate away at once.
//
// The outage has its own stages, which evaluateStable advances in the steps of Idle and Trial:
//
//	None, Suspected       a workload fails                 Suspected; Ongoing after outageDelay  noteFailure
//	Unresolved            a workload fails                 Ongoing                               noteFailure
//	Suspected, Ongoing    none fails, but not all work     None, Unresolved                      interrupt
//	any                   all work                         None                                  end
//
// The stage is also None while the pods have neither the stable content nor a candidate, and once the shared candidate
// has become stable. beginUpdate interrupts an outage unless all affected workloads fail.
//
// [CheckInvariants] lists the properties that hold for every state and plan.
//
// # Timers
//
// The offer has the bake and the timeout, after which a pod that was never ready fails, and a trial without capacity
// may be waived. A bake ends a second later than it says, because Kubernetes truncates times (workingFor). durations.go
// lists all other times.
//
// # Where a new rule goes
//
// The comment of TestRandomDeploys says when a rule may be added. A method that describes something, such as trackPod,
// changes nothing. The steps write to the state and the plan.
//
//	whether a pod works, fails or is blocked       classify in pods.go; missing_key.go
//	how a pod's failures are counted               countFailures in history.go
//	which exits are ignored                        baseline_exits.go; baseline_learn.go
//	whether a workload has an outage               stableHealthOf in stable.go; slow_start.go
//	whether a workload can have a trial            package trialrule; allowsTrial
//	whether a failed trial rejects, and its cause  compareWithStable (only in Trial) and causeInTrial in try.go
//	when a trial yields or is waived               mustYield and mayWaive in capacity.go
//	how long a trial takes; what else must wait    requiredBake and bakeTrials in trial_bake.go
//	what rejects an update; what delays its bake   decideUpdate and reportLastBake in update.go; update_origin.go
//	how content without a trial is watched         untried_bake.go
//	which old pods are deleted; which pod is kept  stuck_pods.go, and planRollback in stable.go; keep.go
//	when an edit is tried, delivered or retried    mayTryEdit, editOffer and retryIfDue in own.go
//	what the channel and the user are told         verdictOf and notes in verdict.go
//	something else to remember                     the part of groupState that lasts as long, and status.go
//
// Add a row for the rule to a table in rules_test.go, or for an edit in own_test.go.
package trial
