package trial

import (
	"reflect"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// Each field is set alone, so this fails for a field that decode or encode lacks, or stores in another's place.
// Version 0.11.0 stored a workload's origin among the pods.
func TestDecodeOriginAmongPods(t *testing.T) {
	pod := v1.ExportPod{Name: "web-0", Owner: "StatefulSet web", Failures: 1}
	origin := v1.ExportPod{
		Name: "1a2b", Owner: "StatefulSet web before the update", StartTime: statusTime(at(5)), Lapses: 1,
	}
	got := new(decode(&v1.ExportRolloutStatus{Pods: []v1.ExportPod{origin, pod}})).encode()
	want := v1.ExportRolloutStatus{Pods: []v1.ExportPod{pod}, Origins: []v1.ExportOrigin{
		{Workload: "StatefulSet web", Template: "1a2b", StartTime: statusTime(at(5)), HadLapse: true},
	}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("encode(decode(status)) = %+v, want %+v", got, want)
	}
}

func TestEncodeRestoresEachField(t *testing.T) {
	for i := range reflect.TypeFor[v1.ExportRolloutStatus]().NumField() {
		var want v1.ExportRolloutStatus
		switch field := reflect.ValueOf(&want).Elem().Field(i); {
		case field.Type() == reflect.TypeFor[*metav1.Time]():
			field.Set(reflect.ValueOf(statusTime(at(1))))
		case field.Kind() == reflect.Pointer:
			field.Set(reflect.New(field.Type().Elem()))
		case field.Kind() == reflect.Slice:
			field.Set(reflect.MakeSlice(field.Type(), 1, 1))
		case field.Kind() == reflect.Bool:
			field.SetBool(true)
		case field.CanInt():
			field.SetInt(1)
		default:
			field.SetString("text")
		}
		if got := new(decode(&want)).encode(); !equality.Semantic.DeepEqual(got, want) {
			t.Errorf("decode(status).encode() = %+v, want %+v", got, want)
		}
	}
}

func TestCheckInvariantsFindsBrokenPlans(t *testing.T) {
	for want, damage := range map[string]func(before, next *v1.ExportRolloutStatus){
		"shared before the stored status": func(before, _ *v1.ExportRolloutStatus) { before.Phase = v1.ExportTrial },
		"lacks the time":                  func(_, next *v1.ExportRolloutStatus) { next.SharedTime = nil },
		"evidence has outlasted":          func(_, next *v1.ExportRolloutStatus) { next.Phase = "" },
		"rejection has outlasted":         func(_, next *v1.ExportRolloutStatus) { next.SetAside = true },
		"too many failures":               func(_, next *v1.ExportRolloutStatus) { next.Failures = 2 },
	} {
		s := newFixture()
		until(70)(s)
		plan := Decide(&s.in)
		damage(&s.export().Status, &plan.Exports[0].Status)
		if err := CheckInvariants(&s.in, &plan); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("CheckInvariants = %v, want an error with %q", err, want)
		}
	}
}
