package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ExportPhase is the progress of a candidate (the release being rolled out) in one ConfigExport.
type ExportPhase string

// The phases of a candidate.
const (
	// ExportTrial means that only trial (canary) pods get the candidate.
	ExportTrial ExportPhase = "Trial"
	// ExportUpdating means that the workloads are restarting with the candidate.
	ExportUpdating ExportPhase = "Updating"
	// ExportUpdated means that all pods of the workloads have been replaced.
	ExportUpdated ExportPhase = "Updated"
	// ExportRejected means that the export has returned to the stable content.
	ExportRejected ExportPhase = "Rejected"
)

// ExportRolloutStatus records a candidate's progress, so that a restarted operator can resume. The stable
// content is the export's content from the channel's stable release.
type ExportRolloutStatus struct {
	// id is the revision that started the rollout, or ownTrial.id.
	// +optional
	ID int64 `json:"id,omitempty"`

	// release names the candidate: the release being rolled out.
	// +optional
	Release string `json:"release,omitempty"`

	// digest is a hash of the candidate's content, like status.digest.
	// +optional
	Digest string `json:"digest,omitempty"`

	// phase is Trial, Updating, Updated or Rejected. It is empty while no pod gets a candidate.
	// +optional
	Phase ExportPhase `json:"phase,omitempty"`

	// failure says why the export rejected the candidate. It stays until the next rollout, or until the stable
	// content changes.
	// +optional
	Failure string `json:"failure,omitempty"`

	// reason is the kind of the failure: check, crash or probe.
	// +optional
	Reason string `json:"reason,omitempty"`

	// cause classifies the failure, such as never-worked or inconclusive. It decides whether the change is
	// retried.
	// +optional
	Cause string `json:"cause,omitempty"`

	// failedInTrial is set if the failure occurred in a trial (canary) pod.
	// +optional
	FailedInTrial bool `json:"failedInTrial,omitempty"`

	// rejectedSetup is a hash of the pod templates and spec.rollout at the rejection.
	// +optional
	RejectedSetup string `json:"rejectedSetup,omitempty"`

	// setupChanged is set once the workloads work with other templates or another spec.rollout.
	// The ConfigChannel then tries the rejected candidate again.
	// +optional
	SetupChanged bool `json:"setupChanged,omitempty"`

	// failedPod names the last trial pod that failed. The operator keeps it, stopped, for its log.
	// +optional
	FailedPod string `json:"failedPod,omitempty"`

	// failedContainer names the container of failedPod that exited, if any.
	// +optional
	FailedContainer string `json:"failedContainer,omitempty"`

	// failingTime is when a workload began to fail on the stable content.
	// +optional
	FailingTime *metav1.Time `json:"failingTime,omitempty"`

	// failsOnStable is set from 10 s after failingTime until the workloads are healthy again.
	// +optional
	FailsOnStable bool `json:"failsOnStable,omitempty"`

	// missingKey names a key that a pod template requires or mounts with subPath, and that only the candidate has.
	// The workload then gets the candidate early, as if it failed on the stable content.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	MissingKey string `json:"missingKey,omitempty"`

	// rescueFailed is set if the workloads got a candidate while failsOnStable was set, and were rolled back.
	// +optional
	RescueFailed bool `json:"rescueFailed,omitempty"`

	// setAside is set if the rollout has skipped this export since it rejected the candidate, as in a halt.
	// +optional
	SetAside bool `json:"setAside,omitempty"`

	// startSeconds is how long the slowest pod of a workload without a trial took to get ready
	// on the stable content. It is 0 if the time is unknown.
	// +optional
	StartSeconds int64 `json:"startSeconds,omitempty"`

	// excused lists failed trials that don't count, because no pod of their template worked on the stable
	// content either.
	// +optional
	// +listType=atomic
	Excused []string `json:"excused,omitempty"`

	// retries counts how often the operator has replaced trials whose pods also failed on the stable content.
	// +optional
	Retries int32 `json:"retries,omitempty"`

	// sharedTime is when the workloads themselves got a candidate. It is cleared once the candidate is stable,
	// or no pod runs it.
	// +optional
	SharedTime *metav1.Time `json:"sharedTime,omitempty"`

	// progress records when the workloads' update last advanced.
	// +optional
	Progress *ExportProgress `json:"progress,omitempty"`

	// failures counts the update's failures beyond the tolerance. The second rejects the candidate.
	// +optional
	Failures int32 `json:"failures,omitempty"`

	// failureTime is when failures last increased.
	// +optional
	FailureTime *metav1.Time `json:"failureTime,omitempty"`

	// returnTime is when workloads without a trial were rolled back, after failing on both the candidate and the
	// stable content.
	// +optional
	ReturnTime *metav1.Time `json:"returnTime,omitempty"`

	// noTrial is set once the export has found no trial to run, and asks for the rollout's last step.
	// +optional
	NoTrial bool `json:"noTrial,omitempty"`

	// habits lists up to 32 baseline exits: container exits that also occur on the stable content, and from
	// which pods recover. They don't count as failures.
	// +optional
	// +listType=atomic
	Habits []ExportHabit `json:"habits,omitempty"`

	// pods has the history of up to 256 pods that run the candidate.
	// +optional
	// +listType=atomic
	Pods []ExportPod `json:"pods,omitempty"`

	// origins describes each workload as it was when the update began.
	// +optional
	// +listType=atomic
	Origins []ExportOrigin `json:"origins,omitempty"`

	// shortages lists the Deployments whose trials find no node, quota or volume.
	// +optional
	// +listType=atomic
	Shortages []ExportShortage `json:"shortages,omitempty"`

	// stableHash identifies the stable content of the export's group: the exports that share a channel and a
	// workload. It is set with failure or ownTrial.
	// +optional
	StableHash string `json:"stableHash,omitempty"`

	// ownTrial describes a trial outside the channel's rollouts. It is set while an export of the group has
	// status.untried.
	// +optional
	OwnTrial *ExportOwnTrial `json:"ownTrial,omitempty"`
}

// ExportUntried describes content of the stable release that no rollout has tested on the pods.
type ExportUntried struct {
	// digest is a hash of the untried content, like status.digest. It is empty while the content can't be exported.
	// +optional
	Digest string `json:"digest,omitempty"`

	// previousKind is the kind of the object that keeps the old content, with the label
	// conclave.dev/previous. It is empty if the export found no old content.
	// +optional
	PreviousKind ExportTarget `json:"previousKind,omitempty"`

	// previousRevision is status.revision of the old content.
	// +optional
	PreviousRevision int64 `json:"previousRevision,omitempty"`
}

// ExportOwnTrial is the running or last attempt of a group of exports to bring untried content to its pods.
type ExportOwnTrial struct {
	// id is when the attempt began, in milliseconds since 1970.
	ID int64 `json:"id"`

	// release names the release that has the untried content.
	Release string `json:"release"`

	// setup is a hash of the pod templates and spec.rollout. After a rejection, another setup gets another attempt.
	// +optional
	Setup string `json:"setup,omitempty"`

	// retries counts the retries, excluding outageRetries. Scheduled retries stop at 3.
	// +optional
	Retries int32 `json:"retries,omitempty"`

	// triedInOutage is set if an attempt has run since the workloads began to fail on the old content.
	// +optional
	TriedInOutage bool `json:"triedInOutage,omitempty"`

	// outageRetries counts the retries made because the workloads are failing on the old content.
	// +optional
	OutageRetries int32 `json:"outageRetries,omitempty"`

	// acceptedTime is when the updated workloads accepted the content. The final bake starts then.
	// +optional
	AcceptedTime *metav1.Time `json:"acceptedTime,omitempty"`

	// passed is set once the final bake has ended.
	// +optional
	Passed bool `json:"passed,omitempty"`

	// rejectedTime is when the attempt failed.
	// +optional
	RejectedTime *metav1.Time `json:"rejectedTime,omitempty"`

	// failure says why the last attempt failed. It stays during a retry.
	// +optional
	Failure string `json:"failure,omitempty"`

	// cause classifies the failure, and decides whether the attempt is retried.
	// +optional
	Cause string `json:"cause,omitempty"`

	// failedInTrial is set if the failure occurred in a trial pod.
	// +optional
	FailedInTrial bool `json:"failedInTrial,omitempty"`
}

// ExportHabit is a baseline exit: a container exited on the stable content, and its pod recovered.
type ExportHabit struct {
	// workload is the kind and name of the pod's workload.
	Workload string `json:"workload"`

	// container is the container's name.
	Container string `json:"container"`

	// exitCode is the container's exit code, or -1 if the kubelet no longer reports it.
	ExitCode int32 `json:"exitCode"`

	// runSeconds is how long the container ran before it exited.
	RunSeconds int64 `json:"runSeconds"`

	// exits counts the container's exits. As many are tolerated in another pod, up to three.
	Exits int32 `json:"exits"`

	// recurs is set if the container regularly exits after runSeconds. Any number of such exits is then
	// tolerated.
	// +optional
	Recurs bool `json:"recurs,omitempty"`
}

// ExportPod is the history of a pod that runs a candidate.
type ExportPod struct {
	// name is the pod's name.
	Name string `json:"name"`

	// uid distinguishes pods of the same name.
	// +optional
	UID string `json:"uid,omitempty"`

	// owner is the name of its trial, or the kind and name of its workload.
	Owner string `json:"owner"`

	// exits counts the exits of each container, including baseline exits (habits).
	// +optional
	Exits map[string]int32 `json:"exits,omitempty"`

	// failures counts each exit that matches no entry of habits, and each 30 s for which the pod kept failing.
	// +optional
	Failures int32 `json:"failures,omitempty"`

	// failure describes the last failure.
	// +optional
	Failure string `json:"failure,omitempty"`

	// reason is the kind of the last failure: crash or probe.
	// +optional
	Reason string `json:"reason,omitempty"`

	// countedTime is when the last failure was counted. It is set while the pod keeps failing.
	// +optional
	CountedTime *metav1.Time `json:"countedTime,omitempty"`

	// worked is set once the pod has been ready for 10 s.
	// +optional
	Worked bool `json:"worked,omitempty"`

	// lapses counts how often the pod has turned unready. It resets once the pod stays healthy for the bake
	// time.
	// +optional
	Lapses int32 `json:"lapses,omitempty"`

	// blocked is set while Kubernetes can't run the pod.
	// +optional
	Blocked bool `json:"blocked,omitempty"`

	// startTime is when the pod's timeout began. It is cleared once the pod stays healthy for the bake time.
	// +optional
	StartTime *metav1.Time `json:"startTime,omitempty"`

	// workingTime is when the pod's current healthy period began.
	// +optional
	WorkingTime *metav1.Time `json:"workingTime,omitempty"`
}

// ExportOrigin describes a workload before its update to a candidate.
type ExportOrigin struct {
	// workload is the workload's kind and name.
	Workload string `json:"workload"`

	// template is a hash of its pod template.
	Template string `json:"template"`

	// startTime is when the containers of its longest-running pod started.
	// +optional
	StartTime *metav1.Time `json:"startTime,omitempty"`

	// hadLapse is set if a pod had turned unready within the last bake time.
	// +optional
	HadLapse bool `json:"hadLapse,omitempty"`
}

// ExportShortage records that a trial lacks a node, quota or a volume.
type ExportShortage struct {
	// deployment is the Deployment's name.
	Deployment string `json:"deployment"`

	// time is when the shortage began.
	Time metav1.Time `json:"time"`
}

// ExportProgress records how far an update has come.
type ExportProgress struct {
	// templates is a hash of the workloads' pod templates.
	Templates string `json:"templates"`

	// ready is the highest number of pods with these templates that were ready at once.
	Ready int32 `json:"ready"`

	// time is when ready reached its value.
	Time metav1.Time `json:"time"`
}

// Reasons of ConfigExport that come from spec.rollout. It also uses ReasonProgressing.
const (
	ReasonRolloutUnavailable = "RolloutUnavailable"
	ReasonCandidateBlocked   = "CandidateBlocked"
	ReasonWorkloadFailing    = "WorkloadFailing"
	ReasonContentRejected    = "ContentRejected"
)
