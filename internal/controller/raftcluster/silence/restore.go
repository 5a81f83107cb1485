package silence

import "time"

// The operator excludes a pod by changing a label. If a user's NetworkPolicy selects that label, the exclusion
// itself cuts the member off, and the leader would never hear from it again. So the operator restores the label
// now and then. During such a restoration the pod is in the Service, and a member that really is cut off fails
// its share of the new connections. That is why restorations are short and become rarer.
//
// Users' Services select that label too, so another label can't replace it. The first restoration comes after two
// minutes, so a short partition costs readers nothing more.

const (
	// minRestorationDelay and maxRestorationDelay bound the time between the starts of two restorations.
	minRestorationDelay = 2 * time.Minute
	maxRestorationDelay = 30 * time.Minute
	// replacementSpeedup divides that time while a replacement waits for a restoration.
	replacementSpeedup = 4

	// RestorationTime is the length of a restoration. Members need up to 4 s to connect again, and the rest is
	// for the network to apply its policies.
	RestorationTime = 8 * time.Second
	// ReplacementRestorationTime is the length of a restoration for which a replacement waits.
	ReplacementRestorationTime = 30 * time.Second
)

// Exclusion is the history of a pod that is excluded from the Service.
type Exclusion struct {
	// Since is when the exclusion began, or zero if the time is unknown.
	Since time.Time
	// RestoredAt is when the last restoration began, or zero if there was none.
	RestoredAt time.Time
	// Restored is set while the pod has its normal label.
	Restored bool
	// AwaitsReplacement is set if the operator is about to replace the pod's member, and delete its volume.
	AwaitsReplacement bool
}

// WantsRestoration reports whether an excluded pod should have its normal label now.
//
// Restorations begin 2, 4, 8, 16 and 32 minutes into the exclusion, and then every 30 minutes. A restoration
// doesn't end while the pod is unready, because the Service sends it no requests anyway.
func (e Exclusion) WantsRestoration(now time.Time, ready bool) bool {
	e = e.withoutFutureTimes(now)
	if !e.Restored {
		return !now.Before(e.nextRestoration())
	}
	if e.RestoredAt.IsZero() {
		return false // A user or another controller has changed the label.
	}
	length := RestorationTime
	if e.AwaitsReplacement {
		length = ReplacementRestorationTime
	}
	return !ready || now.Sub(e.RestoredAt) < length
}

// nextRestoration returns when the next restoration is due.
func (e Exclusion) nextRestoration() time.Time {
	if e.RestoredAt.IsZero() {
		if e.AwaitsReplacement {
			return e.Since
		}
		return e.Since.Add(minRestorationDelay)
	}
	// Waiting for as long as the exclusion had lasted doubles the delay each time.
	delay := min(e.RestoredAt.Sub(e.Since), maxRestorationDelay)
	if e.AwaitsReplacement {
		delay /= replacementSpeedup
	}
	return e.RestoredAt.Add(max(delay, minRestorationDelay))
}

// withoutFutureTimes forgets the times that a wrong clock has set, because they would delay every change.
func (e Exclusion) withoutFutureTimes(now time.Time) Exclusion {
	if e.Since.After(now) {
		e.Since = time.Time{}
	}
	if e.RestoredAt.After(now) {
		e.RestoredAt = time.Time{}
	}
	return e
}
