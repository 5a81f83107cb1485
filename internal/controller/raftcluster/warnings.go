package raftcluster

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

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// This file reads the warning events that explain why a PVC or pod is stuck. They come from the provisioner, the
// StatefulSet controller, the kubelet and the volume attacher. An operator that can't read events works without
// them. It then waits for such a pod, and replaces no volume because of it.

// eventsMax limits the events that are read for one object. A component emits a burst of 25 and then one every
// five minutes, and events expire after an hour.
const eventsMax = 100

// eventsTimeout limits the total time for reading events.
const eventsTimeout = 5 * time.Second

// observeWarnings records the last warning about each pending or expanding PVC, and each slow or missing pod.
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
		events, err := r.eventsAbout(ctx, claim)
		if err != nil {
			return err
		}
		o.Warnings[name] = lastEvent(events, func(event eventsv1.Event) bool {
			// For an expanding PVC, earlier provisioning warnings are obsolete.
			return event.Type == corev1.EventTypeWarning &&
				(!plan.IsExpanding(claim) || strings.Contains(event.Reason, "Resize"))
		}).Note
	}
	for _, name := range slices.Sorted(maps.Keys(o.Pods)) {
		if pod := o.Pods[name]; plan.IsSlowToStart(pod, o.Now) {
			events, err := r.eventsAbout(ctx, pod)
			if err != nil {
				return err
			}
			o.Warnings[name] = activeWarning(events, func(eventsv1.Event) bool { return true })
		}
	}
	return r.observeCreationFailures(ctx, o)
}

// observeCreationFailures records why the StatefulSet controller couldn't create a member's pod.
func (r *Reconciler) observeCreationFailures(ctx context.Context, o *plan.Observed) error {
	set := o.StatefulSet()
	if set == nil || set.Spec.Replicas == nil {
		return nil
	}
	var events []eventsv1.Event
	for ordinal := range *set.Spec.Replicas {
		name := resources.PodName(o.Cluster.Name, ordinal)
		if o.Pods[name] != nil {
			continue
		}
		if events == nil {
			var err error
			if events, err = r.eventsAbout(ctx, set); err != nil || len(events) == 0 {
				return err
			}
		}
		// The events are on the StatefulSet, and read "create Pod NAME in StatefulSet SET failed error: REASON".
		note := activeWarning(events, func(event eventsv1.Event) bool {
			return strings.Contains(event.Note, " Pod "+name+" in ")
		})
		if _, reason, ok := strings.Cut(note, " error: "); ok {
			note = reason
		}
		o.Warnings[name] = note
	}
	return nil
}

// eventsAbout lists an object's events. It returns none if the operator lacks the permission.
func (r *Reconciler) eventsAbout(ctx context.Context, object client.Object) ([]eventsv1.Event, error) {
	var list eventsv1.EventList
	err := r.Live.List(ctx, &list, client.InNamespace(object.GetNamespace()), client.Limit(eventsMax),
		client.MatchingFields{"regarding.uid": string(object.GetUID())})
	if isRejected(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list events of %s: %w", plan.Describe(object), err)
	}
	return list.Items, nil
}

// activeWarning returns the message of the last matching event if that event is a warning. A later normal event
// means that the problem is over.
func activeWarning(events []eventsv1.Event, matches func(eventsv1.Event) bool) string {
	if last := lastEvent(events, matches); last.Type == corev1.EventTypeWarning {
		return last.Note
	}
	return ""
}

// lastEvent returns the most recent matching event, or the zero value.
func lastEvent(events []eventsv1.Event, matches func(eventsv1.Event) bool) (last eventsv1.Event) {
	for _, event := range slices.Backward(events) { // Among events of the same second, the last listed wins.
		if matches(event) && (last.Note == "" || lastSeen(&event).After(lastSeen(&last))) {
			last = event
		}
	}
	return last
}

// lastSeen returns when an event last occurred. The field depends on the version of the events API that wrote
// it.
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
