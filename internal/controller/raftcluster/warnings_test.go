package raftcluster

import (
	"context"
	"errors"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
)

// fakeEventReader holds events by the UID of what they are about. Nothing else can be read
// from it.
type fakeEventReader struct {
	client.Reader
	events map[types.UID][]eventsv1.Event
	closed bool
	// failure is the error that every List returns.
	failure error
	asked   int
}

// List implements client.Reader for events.
func (b *fakeEventReader) List(_ context.Context, list client.ObjectList, options ...client.ListOption) error {
	b.asked++
	if b.failure != nil {
		return b.failure
	}
	if b.closed {
		return apierrors.NewForbidden(schema.GroupResource{Resource: "events"}, "", nil)
	}
	uid, _ := (&client.ListOptions{}).ApplyOptions(options).FieldSelector.RequiresExactMatch("regarding.uid")
	list.(*eventsv1.EventList).Items = b.events[types.UID(uid)]
	return nil
}

func (b *fakeEventReader) note(about client.Object, second int64, kind, reason, note string) {
	if b.events == nil {
		b.events = map[types.UID][]eventsv1.Event{}
	}
	b.events[about.GetUID()] = append(b.events[about.GetUID()], eventsv1.Event{
		Type: kind, Reason: reason, Note: note, DeprecatedLastTimestamp: metav1.Unix(second, 0),
	})
}

func TestWarningForMissingPod(t *testing.T) {
	w, book := observeSettled(t), &fakeEventReader{}
	w.StatefulSet().UID = "set"
	book.note(w.StatefulSet(), 10, "Warning", "FailedCreate",
		`create Pod cfg-1 in StatefulSet cfg failed error: pods "cfg-1" is forbidden: exceeded quota`)
	book.note(w.StatefulSet(), 11, "Normal", "SuccessfulCreate", "create Pod cfg-0 in StatefulSet cfg successful")
	if got := warned(t, w, book, "cfg-1"); got != "" || book.asked != 0 {
		t.Errorf("existing pod: got warning %q after %d List calls, want none", got, book.asked)
	}
	delete(w.Pods, "cfg-1")
	if got, want := warned(t, w, book, "cfg-1"), `pods "cfg-1" is forbidden: exceeded quota`; got != want {
		t.Errorf("told is %q, want %q", got, want)
	}
	book.note(w.StatefulSet(), 12, "Normal", "SuccessfulCreate", "create Pod cfg-1 in StatefulSet cfg successful")
	if got := warned(t, w, book, "cfg-1"); got != "" {
		t.Errorf("a pod that was created and deleted since has the obsolete warning %q", got)
	}
}

func TestWarningForSlowPod(t *testing.T) {
	w, book := observeSettled(t), &fakeEventReader{}
	pod := w.Pods["cfg-1"]
	pod.Status.ContainerStatuses[0].State = corev1.ContainerState{
		Waiting: &corev1.ContainerStateWaiting{Reason: "ContainerCreating"},
	}
	pod.Spec.NodeName, pod.CreationTimestamp = "n1", metav1.NewTime(w.Now.Add(-10*time.Second))
	book.note(pod, 5, "Warning", "FailedScheduling", "0/3 nodes are available")
	book.note(pod, 6, "Normal", "Scheduled", "assigned to n1")
	if got := warned(t, w, book, "cfg-1"); got != "" || book.asked != 0 {
		t.Errorf("new pod: got warning %q after %d List calls, want none", got, book.asked)
	}
	w.Now = w.Now.Add(time.Minute)
	if got := warned(t, w, book, "cfg-1"); got != "" {
		t.Errorf("got the obsolete warning %q", got)
	}
	book.note(pod, 7, "Warning", "FailedAttachVolume", "Multi-Attach error")
	if got := warned(t, w, book, "cfg-1"); got != "Multi-Attach error" {
		t.Errorf("unexpected warning %q", got)
	}
	book.closed = true
	if got := warned(t, w, book, "cfg-1"); got != "" {
		t.Errorf("without the permission to read events: got warning %q", got)
	}
	book.failure = apierrors.NewInternalError(errors.New("the store of events is away"))
	if got := warned(t, w, book, "cfg-1"); got != "" {
		t.Errorf("without its events: got warning %q", got)
	}
}

func TestWarningForPVC(t *testing.T) {
	w, book := observeSettled(t), &fakeEventReader{}
	claim := w.Claims["data-cfg-1"]
	claim.Status.Phase = corev1.ClaimPending
	book.note(claim, 5, "Warning", "ProvisioningFailed", "no such class")
	book.note(claim, 7, "Warning", "ProvisioningFailed", "no space")
	book.note(claim, 8, "Normal", "Provisioning", "trying again")
	if got := warned(t, w, book, claim.Name); got != "no space" {
		t.Errorf("unexpected warning %q", got)
	}
}

// warned reads the events and returns the warning about a pod or claim.
func warned(t *testing.T, o *plan.Observed, book *fakeEventReader, name string) string {
	(&Reconciler{Live: book}).observeWarnings(t.Context(), o)
	return o.Warnings[name]
}
