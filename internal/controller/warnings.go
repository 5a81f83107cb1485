package controller

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/internal/controller/plan"
	"github.com/conclave-dev/conclave/internal/controller/resources"
)

// This file reads what others say against what a cluster waits for: a claim's
// provisioner, the StatefulSet's controller where a pod can't be made, the kubelet
// and whoever attaches volumes where one doesn't start. An operator that can't read the events
// goes on without them. It then waits for such a pod, and replaces no volume because of it.

// eventsMax is how many events about an object are looked through. A component tells
// 25 at once and one in five minutes from then on, and each is kept for an hour.
const eventsMax = 100

// eventsTimeout is how long all events may take to be read.
const eventsTimeout = 5 * time.Second

// observeWarnings notes the last warning about each claim and pod that is waited for.
func (r *Reconciler) observeWarnings(ctx context.Context, o *plan.Observed) {
	o.Warnings = map[string]string{}
	ctx, cancel := context.WithTimeout(ctx, eventsTimeout)
	defer cancel()
	if err := r.readWarnings(ctx, o); err != nil {
		ctrl.LoggerFrom(ctx).V(1).Info("Could not list events", "error", err.Error())
	}
}

func (r *Reconciler) readWarnings(ctx context.Context, o *plan.Observed) error {
	for _, name := range slices.Sorted(maps.Keys(o.Claims)) {
		claim := o.Claims[name]
		if claim.Status.Phase != corev1.ClaimPending && !plan.IsExpanding(claim) {
			continue
		}
		told, err := r.eventsAbout(ctx, claim)
		if err != nil {
			return err
		}
		o.Warnings[name] = lastEvent(told, func(event eventsv1.Event) bool {
			// How the volume of a claim that grows came about is over.
			return event.Type == corev1.EventTypeWarning && (!plan.IsExpanding(claim) || strings.Contains(event.Reason, "Resize"))
		}).Note
	}
	for _, name := range slices.Sorted(maps.Keys(o.Pods)) {
		if pod := o.Pods[name]; plan.IsSlowToStart(pod, o.Now) {
			told, err := r.eventsAbout(ctx, pod)
			if err != nil {
				return err
			}
			o.Warnings[name] = lastTrouble(told, func(eventsv1.Event) bool { return true })
		}
	}
	return r.observeCreation(ctx, o)
}

// observeCreation notes why the StatefulSet has no pod of a member.
func (r *Reconciler) observeCreation(ctx context.Context, o *plan.Observed) error {
	set := o.StatefulSet()
	if set == nil || set.Spec.Replicas == nil {
		return nil
	}
	var told []eventsv1.Event
	for ordinal := range *set.Spec.Replicas {
		name := resources.PodName(o.Cluster.Name, ordinal)
		if o.Pods[name] != nil {
			continue
		}
		if told == nil {
			var err error
			if told, err = r.eventsAbout(ctx, set); err != nil || len(told) == 0 {
				return err
			}
		}
		note := lastTrouble(told, func(event eventsv1.Event) bool { return strings.Contains(event.Note, " Pod "+name+" in ") })
		if _, reason, ok := strings.Cut(note, " error: "); ok {
			note = reason
		}
		o.Warnings[name] = note
	}
	return nil
}

// eventsAbout are the events about an object, none for an operator that may not read
// them.
func (r *Reconciler) eventsAbout(ctx context.Context, object client.Object) ([]eventsv1.Event, error) {
	var list eventsv1.EventList
	err := r.Live.List(ctx, &list, client.InNamespace(object.GetNamespace()), client.Limit(eventsMax),
		client.MatchingFields{"regarding.uid": string(object.GetUID())})
	if refused(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list events of %s: %w", plan.Describe(object), err)
	}
	return list.Items, nil
}

// lastTrouble is what the last event of some says, if it is a warning. A normal one
// after it means that the trouble is over.
func lastTrouble(events []eventsv1.Event, counts func(eventsv1.Event) bool) string {
	if last := lastEvent(events, counts); last.Type == corev1.EventTypeWarning {
		return last.Note
	}
	return ""
}

// lastEvent is the one that happened last of those that count, empty without any.
func lastEvent(events []eventsv1.Event, counts func(eventsv1.Event) bool) (last eventsv1.Event) {
	for _, event := range slices.Backward(events) { // of one second the one told last
		if counts(event) && (last.Note == "" || lastSeen(&event).After(lastSeen(&last))) {
			last = event
		}
	}
	return last
}

// lastSeen is when an event happened last. Its three forms are those of three ages
// of Kubernetes.
func lastSeen(event *eventsv1.Event) time.Time {
	switch {
	case event.Series != nil:
		return event.Series.LastObservedTime.Time
	case !event.DeprecatedLastTimestamp.IsZero():
		return event.DeprecatedLastTimestamp.Time
	default:
		return event.EventTime.Time
	}
}
