package trial

import (
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// record is one export's decoded status.rollout. A new field of the resource needs a line in decode and in encode.
// The resource's fields stay flat, unlike the fields of groupState, because released operators wrote them that way.
type record struct {
	groupState
	// digest is the digest of this export's candidate.
	digest string
	// wantedHash is the group's wantedHash when its rejection or own trial was recorded.
	wantedHash string
}

// decode converts a status. The result shares its slices and pointers, so clone it before a change.
func decode(status *v1.ExportRolloutStatus) record {
	state := groupState{
		phase:   phase(status.Phase),
		attempt: decodeAttempt(status),
		update:  update{progress: status.Progress, failures: status.Failures, failedAt: decodeTime(status.FailureTime)},
		candidate: candidate{
			id: status.ID, release: status.Release, retries: status.Retries, noTrial: status.NoTrial,
			shortages: status.Shortages, returnedAt: decodeTime(status.ReturnTime), missingKey: status.MissingKey,
		},
		rejection: rejection{
			failure: failure{reason: store.RejectReason(status.Reason), text: status.Failure},
			cause:   store.WithdrawalCause(status.Cause), inTrial: status.FailedInTrial,
			setup: status.RejectedSetup, setupChanged: status.SetupChanged, setAside: status.SetAside,
		},
		sharedAt:      decodeTime(status.SharedTime),
		outage:        outage{since: decodeTime(status.FailingTime), rescueFailed: status.RescueFailed},
		baselineExits: status.Habits,
		startSeconds:  status.StartSeconds,
		failedPod:     keptPod{name: status.FailedPod, container: status.FailedContainer},
		own:           status.OwnTrial,
	}
	isFailing := status.FailingTime != nil
	switch {
	case status.FailsOnStable && isFailing:
		state.outage.stage = outageOngoing
	case status.FailsOnStable:
		state.outage.stage = outageUnresolved
	case isFailing:
		state.outage.stage = outageSuspected
	}
	return record{groupState: state, digest: status.Digest, wantedHash: status.StableHash}
}

// decodeAttempt decodes an attempt from the status. It also reads the origins of version 0.11.0, which stored each as a
// pod with a special owner.
func decodeAttempt(status *v1.ExportRolloutStatus) attempt {
	decoded := attempt{origins: slices.Clone(status.Origins), inconclusive: status.Excused}
	for _, pod := range status.Pods {
		workload, isOrigin := strings.CutSuffix(pod.Owner, " before the update")
		if isOrigin {
			origin := v1.ExportOrigin{Workload: workload, Template: pod.Name, StartTime: pod.StartTime, HadLapse: pod.Lapses > 0}
			decoded.origins = append(decoded.origins, origin)
		} else {
			decoded.histories = append(decoded.histories, pod)
		}
	}
	return decoded
}

// encode is the inverse of decode. The result shares no memory with the record.
func (r *record) encode() v1.ExportRolloutStatus {
	status := v1.ExportRolloutStatus{
		Phase: v1.ExportPhase(r.phase),
		Pods:  r.attempt.histories, Origins: r.attempt.origins, Excused: r.attempt.inconclusive,
		Progress: r.update.progress, Failures: r.update.failures, FailureTime: encodeTime(r.update.failedAt),

		ID: r.candidate.id, Release: r.candidate.release, Retries: r.candidate.retries, NoTrial: r.candidate.noTrial,
		Shortages: r.candidate.shortages, MissingKey: r.candidate.missingKey,
		ReturnTime: encodeTime(r.candidate.returnedAt),

		Reason: string(r.rejection.failure.reason), Failure: r.rejection.failure.text,
		Cause: string(r.rejection.cause), FailedInTrial: r.rejection.inTrial,
		RejectedSetup: r.rejection.setup, SetupChanged: r.rejection.setupChanged, SetAside: r.rejection.setAside,

		SharedTime:  encodeTime(r.sharedAt),
		FailingTime: encodeTime(r.outage.since), FailsOnStable: r.outage.isConfirmed(), RescueFailed: r.outage.rescueFailed,
		Habits: r.baselineExits, StartSeconds: r.startSeconds,
		FailedPod: r.failedPod.name, FailedContainer: r.failedPod.container,
		OwnTrial: r.own, Digest: r.digest, StableHash: r.wantedHash,
	}
	return *status.DeepCopy()
}

func decodeTime(t *metav1.Time) time.Time {
	if t == nil {
		return time.Time{}
	}
	return t.Time
}

func encodeTime(t time.Time) *metav1.Time {
	if t.IsZero() {
		return nil
	}
	return &metav1.Time{Time: t}
}

// statusTime truncates t to whole seconds, as the API server stores it.
func statusTime(t time.Time) *metav1.Time { return &metav1.Time{Time: t.Truncate(time.Second)} }

// IsOwn reports whether a status describes the group's own trial of an edit, rather than a channel's rollout.
func IsOwn(status *v1.ExportRolloutStatus) bool { return new(decode(status)).isOwn() }

// IsShared reports whether the workloads should have the candidate, according to status.
func IsShared(status *v1.ExportRolloutStatus) bool { return decode(status).phase.sharesCandidate() }

// NeedsRescue reports whether a status records that the workloads fail on the stable content, or lack a key in it.
func NeedsRescue(status *v1.ExportRolloutStatus) bool { return new(decode(status)).needsRescue() }
