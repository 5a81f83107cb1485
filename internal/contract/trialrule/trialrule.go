package trialrule

import (
	"slices"
	"strconv"
	"strings"
)

// Workload holds the fields of a workload that the rule depends on.
type Workload struct {
	Kind     string
	Replicas int
	// Strategy is a Deployment's spec.strategy.type.
	Strategy string
	// MaxSurge and MaxUnavailable are numbers or percentages. They are empty for Kubernetes' default.
	MaxSurge, MaxUnavailable string
	PVCs                     []PVC
}

// PVC is a PersistentVolumeClaim that a pod template names.
type PVC struct {
	Name string
	// AccessModes is empty if the caller can't see the PVC.
	AccessModes []string
	// IsWritten is set if a container has write access to the volume.
	IsWritten bool
}

// Cause is the kind of a Reason.
type Cause int

// The causes that rule out a trial pod.
const (
	None Cause = iota
	NoDeployment
	Recreate
	NoSurge
	SinglePodPVC
	SingleNodePVC
	LockedPVC
)

// Reason says why a workload gets no trial pod. The zero value means that it gets one.
type Reason struct {
	Cause Cause
	// Subject is the workload's kind for NoDeployment, and the PVC's name for a cause about a PVC.
	Subject string
}

// String returns the clause that follows "because", or "" for the zero value.
func (r Reason) String() string {
	switch r.Cause {
	case NoDeployment:
		return "a " + r.Subject + " allows no extra pod"
	case Recreate:
		return "its strategy is Recreate"
	case NoSurge:
		return "its maxSurge is 0"
	case SinglePodPVC:
		return "its claim " + r.Subject + " is ReadWriteOncePod"
	case SingleNodePVC:
		return "its only pod writes to the ReadWriteOnce claim " + r.Subject
	case LockedPVC:
		return "its only pod writes to claim " + r.Subject + ", and stops at the start of an update"
	}
	return ""
}

// WhyNoTrial returns the first reason that rules out a trial pod, or the zero value.
func WhyNoTrial(w Workload) Reason {
	switch {
	case w.Kind != "Deployment":
		return Reason{Cause: NoDeployment, Subject: w.Kind}
	case w.Strategy == "Recreate":
		return Reason{Cause: Recreate}
	case strings.TrimSuffix(w.MaxSurge, "%") == "0": // Any other percentage rounds up to a pod.
		return Reason{Cause: NoSurge}
	}
	for _, pvc := range w.PVCs {
		modes := pvc.AccessModes
		isForOneNode := slices.Contains(modes, "ReadWriteOnce") && !slices.Contains(modes, "ReadWriteMany")
		writesAlone := w.Replicas == 1 && pvc.IsWritten
		switch {
		case slices.Contains(modes, "ReadWriteOncePod"):
			return Reason{Cause: SinglePodPVC, Subject: pvc.Name}
		case writesAlone && isForOneNode:
			return Reason{Cause: SingleNodePVC, Subject: pvc.Name}
		case writesAlone && letsOnlyPodStop(w.MaxUnavailable):
			// The user lets the only pod stop before its successor starts. That suggests that the program locks its
			// data, and can't run twice.
			return Reason{Cause: LockedPVC, Subject: pvc.Name}
		}
	}
	return Reason{}
}

// letsOnlyPodStop reports whether maxUnavailable amounts to a pod for one replica. A percentage rounds down.
func letsOnlyPodStop(maxUnavailable string) bool {
	pods, err := strconv.Atoi(maxUnavailable)
	return (err == nil && pods > 0) || maxUnavailable == "100%"
}
