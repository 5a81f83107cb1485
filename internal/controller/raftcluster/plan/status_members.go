package plan

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// This file explains the MembersReady and VolumesReady conditions, with messages such as "demo-1 has no pod".

// problemOrder lists the reasons of MembersReady, most important first.
var problemOrder = []string{
	v1.ReasonMemberForked, v1.ReasonImagePullFailed, v1.ReasonPodRejected, v1.ReasonCrashLooping, v1.ReasonUnschedulable,
	v1.ReasonAwaitingAdd, v1.ReasonMemberRemoved, v1.ReasonPodMissing, v1.ReasonMemberNotReady, v1.ReasonMemberStale,
}

// explainMembersReady returns the most important reason among the unready members, with all their messages.
func explainMembersReady(o *Observed, id identity) explanation {
	var worst string
	var messages []string
	for ordinal := range id.podCount {
		name := resources.PodName(o.Cluster.Name, ordinal)
		problem := withForkAdvice(o, name, memberProblem(o, name))
		if problem.Reason == "" {
			continue
		}
		messages = append(messages, problem.Message)
		if worst == "" || slices.Index(problemOrder, problem.Reason) < slices.Index(problemOrder, worst) {
			worst = problem.Reason
		}
	}
	if worst == "" {
		return explainf(v1.ReasonAllMembersReady, "the pods of all %d members are ready", id.podCount)
	}
	if advice := oomAdvice(o); advice != "" {
		messages = slices.Insert(messages, 0, advice) // first, because a long message is cut
	}
	return explanation{Reason: worst, Message: strings.Join(messages, "; ")}
}

// memberProblem explains why a member isn't ready. It returns the zero value for a ready one.
func memberProblem(o *Observed, name string) explanation {
	pod := o.Pods[name]
	status := o.Reports[name].Status
	if pod == nil {
		return explainf(v1.ReasonPodMissing, "%s has no pod%s", name, describeWarnings(o, []string{name}))
	}
	if stale := staleProblem(pod, status); stale.Reason != "" {
		return stale
	}
	if PodReady(pod) {
		return explanation{}
	}
	problem := podProblem(pod)
	switch {
	// MemberNotReady is podProblem's fallback. Any other reason already names the cause.
	case problem.Reason != v1.ReasonMemberNotReady:
		problem.Message += describePendingVolume(o, name)
		return problem
	case status == nil:
		problem.Message += describeWarnings(o, []string{name})
		return problem
	}
	switch {
	// These two states are normal for the member that status.operation is working on.
	case o.isTarget(name) && (status.State == admin.StateAwaitingAdd || status.State == admin.StateRemoved):
		return explainf(v1.ReasonMemberNotReady, "%s is being added or removed", name)
	// A faulty member, which has lost entries that it acknowledged, may also wait with an empty log. It isn't
	// new.
	case status.State == admin.StateAwaitingAdd && !status.Faulty:
		return explainf(v1.ReasonAwaitingAdd, "%s has an empty volume and is waiting to be added to the cluster", name)
	case status.State == admin.StateRemoved:
		return explainf(v1.ReasonMemberRemoved, "%s was removed from the cluster", name)
	case !slices.Contains(knownStates, status.State):
		problem.Message += fmt.Sprintf(": it is in the state %q, which this operator doesn't know", status.State)
	}
	if status.NotReadyReason != "" {
		problem.Message += ": " + status.NotReadyReason
	}
	return problem
}

// knownStates are the member states that this operator version knows.
var knownStates = []admin.State{
	admin.StateInitial, admin.StateAwaitingAdd, admin.StateAwaitingRestore,
	admin.StateRunning, admin.StateRemoved, admin.StateStopping,
}

// explainVolumesReady returns the reason and message of VolumesReady.
func explainVolumesReady(o *Observed, id identity) explanation {
	var pending, missing, lost, deleting []string
	for ordinal := range id.podCount {
		name := resources.ClaimName(o.Cluster.Name, ordinal)
		switch claim := o.Claims[name]; {
		case claim == nil:
			missing = append(missing, name)
		case claim.DeletionTimestamp != nil:
			deleting = append(deleting, name)
		case claim.Status.Phase == corev1.ClaimLost:
			lost = append(lost, name)
		case claim.Status.Phase != corev1.ClaimBound:
			pending = append(pending, name)
		}
	}
	classProblem := classUnchangeable(o, id)
	switch {
	case len(lost) > 0:
		return explainf(v1.ReasonVolumeLost, "claim %s lost its volume. Restore the PersistentVolume if its disk still exists. Otherwise, if the other members have a quorum, delete the claim and its pod to replace the member",
			strings.Join(lost, ", "))
	case len(missing) > 0:
		return explainf(v1.ReasonVolumeMissing, "volume claim %s doesn't exist", strings.Join(missing, ", "))
	case len(deleting) > 0:
		return explainf(v1.ReasonVolumeMissing, "claim %s is being deleted and stays until its pod has stopped",
			strings.Join(deleting, ", "))
	case classProblem.Reason != "":
		return classProblem
	case len(pending) > 0:
		return explainf(v1.ReasonVolumePending, "claim %s is waiting for a volume%s%s",
			strings.Join(pending, ", "), ofClass(o.Cluster.Spec.Storage.StorageClassName), describeWarnings(o, pending))
	}
	if growing := explainExpansion(o, id.podCount); growing.Reason != "" {
		return growing
	}
	return explainf(v1.ReasonAllVolumesBound, "all %d volume claims are bound", id.podCount)
}

// describeWarnings returns the warning events of the named PVCs or pods, as a message suffix.
func describeWarnings(o *Observed, names []string) string { return detailsOf(o.Warnings, names) }

// detailsOf joins the distinct texts for the given names into a message suffix.
func detailsOf(byName map[string]string, names []string) string {
	var details []string
	for _, name := range names {
		if detail := byName[name]; detail != "" && !slices.Contains(details, detail) {
			details = append(details, detail)
		}
	}
	if len(details) == 0 {
		return ""
	}
	return ": " + strings.Join(details, "; ")
}
