package raftcluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/silence"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// pollsFail is the version of a fake member that answers status requests, but no long poll.
const pollsFail = "polls-fail"

// contacts returns the current contacts of the member at baseURL.
func (f *fakeMembers) contacts(baseURL string) (admin.Contacts, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch status := f.statuses[baseURL]; {
	case status == nil:
		return admin.Contacts{}, fmt.Errorf("%s: connection refused", baseURL)
	case status.Version == pollsFail:
		return admin.Contacts{}, fmt.Errorf("%s: connection reset", baseURL)
	default:
		return admin.ContactsOf(status), nil
	}
}

// AwaitContacts implements ContactPoller.
func (f *fakeMembers) AwaitContacts(ctx context.Context, url string, _ Access, after string) (admin.Contacts, error) {
	for bounded.Sleep(ctx, 50*time.Millisecond) {
		if contacts, err := f.contacts(url); err != nil || contacts.Version != after {
			return contacts, err
		}
	}
	return admin.Contacts{}, ctx.Err()
}

// serveContacts responds to a long poll with a node's timing.
func (f *fakeMembers) serveContacts(reply http.ResponseWriter, request *http.Request) {
	reply.Header().Set("Content-Type", "application/json")
	var contacts admin.Contacts
	for range 25 {
		contacts, _ = f.contacts("https://" + request.Host)
		if contacts.Version != request.FormValue("after") {
			break
		}
		fmt.Fprintln(reply)
		http.NewResponseController(reply).Flush()
		if !bounded.Sleep(request.Context(), admin.ContactsKeepAlive) {
			return
		}
	}
	json.NewEncoder(reply).Encode(contacts)
}

// setSilence sets how long the leader hasn't heard from a member.
func (c *fakeCluster) setSilence(leader, member int32, silence time.Duration) {
	status := c.reportOf(leader)
	status.Members = slices.Clone(status.Members)
	status.Members[member].SinceContactMillis = new(silence.Milliseconds())
	status.ElectionTimeoutMaxMillis = 1000
	c.members.set(c.url(leader), status)
}

// awaitService waits until the client Service selects exactly these pods.
func (c *fakeCluster) awaitService(want string) {
	c.t.Helper()
	selector := client.MatchingLabels(awaitObject(c, &corev1.Service{}, c.name, nil).Spec.Selector)
	eventually(c.t, func() string {
		var pods corev1.PodList
		c.must(c.admin.List(c.t.Context(), &pods, client.InNamespace(c.namespace), selector))
		var names []string
		for _, pod := range pods.Items {
			names = append(names, pod.Name)
		}
		if got := strings.Join(names, " "); got != want {
			return fmt.Sprintf("the Service selects %q, want %q", got, want)
		}
		return ""
	})
}

func TestServiceExcludesVanishedLeader(t *testing.T) {
	tier.CI(t)
	c := apiServer(t).ready(t)
	c.leadBy(1, 3)
	c.members.set(c.url(0), nil)
	c.setSilence(1, 0, 3*time.Second)
	c.awaitService("cfg-1 cfg-2")
	c.awaitCondition(v1.ConditionMembersReady, metav1.ConditionFalse, v1.ReasonMemberStale)
	awaitObject(c, &policyv1.PodDisruptionBudget{}, c.name, func(budget *policyv1.PodDisruptionBudget) bool {
		return slices.Equal(resources.GuardOf(budget).Excluded, []string{"cfg-0"})
	})
	c.leadBy(1, 3)
	c.setSilence(1, 0, 0)
	c.awaitService("cfg-0 cfg-1 cfg-2")
	c.awaitCondition(v1.ConditionReady, metav1.ConditionTrue, v1.ReasonAllGood)
}

func TestServiceFollowsStatusWhileLongPollsFail(t *testing.T) {
	tier.Long(t)
	c := apiServer(t).ready(t)
	leader := c.reportOf(0)
	leader.Version = pollsFail
	c.members.set(c.url(0), leader)
	c.setSilence(0, 2, 3*time.Second)
	c.awaitService("cfg-0 cfg-1")
	c.setSilence(0, 2, 0)
	c.awaitService("cfg-0 cfg-1 cfg-2")
}

func TestServiceRestoresPodWithoutLeader(t *testing.T) {
	tier.Long(t)
	c := apiServer(t).ready(t)
	c.setSilence(0, 2, 3*time.Second)
	c.awaitService("cfg-0 cfg-1")
	lost := time.Now()
	c.members.set(c.url(0), nil)
	c.awaitService("cfg-0 cfg-1 cfg-2")
	if got := time.Since(lost); got < silence.LeaderTimeout {
		t.Errorf("the pod returned after %v, want at least %v", got, silence.LeaderTimeout)
	}
}

// backdateExclusion makes a pod's exclusion begin earlier.
func (c *fakeCluster) backdateExclusion(name string, age time.Duration) {
	c.t.Helper()
	since := time.Now().Add(-age).Format(time.RFC3339Nano)
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, v1.AnnotationSilentSince, since)
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: c.namespace, Name: name}}
	c.must(c.admin.Patch(c.t.Context(), pod, client.RawPatch(types.MergePatchType, patch)))
}

func TestServiceRestoresLabelForAWhile(t *testing.T) {
	tier.Long(t)
	c := apiServer(t).ready(t)
	c.setSilence(0, 2, 3*time.Second)
	c.awaitService("cfg-0 cfg-1")
	c.backdateExclusion("cfg-2", 2*time.Minute)
	pod := awaitObject(c, &corev1.Pod{}, "cfg-2", func(pod *corev1.Pod) bool {
		return pod.Annotations[resources.AnnotationLabelRestored] != ""
	})
	c.awaitService("cfg-0 cfg-1")
	lasted := time.Since(plan.AnnotatedTime(pod, resources.AnnotationLabelRestored))
	if lasted < silence.RestorationTime {
		t.Errorf("the restoration lasted %v, want at least %v", lasted, silence.RestorationTime)
	}
	t.Logf("EVIDENCE the restoration lasted %v", lasted.Round(100*time.Millisecond))
	c.setSilence(0, 2, 0)
	awaitObject(c, &corev1.Pod{}, "cfg-2", func(pod *corev1.Pod) bool {
		return !plan.IsExcluded(pod) && pod.Annotations[resources.AnnotationLabelRestored] == ""
	})
}

// The test plays a NetworkPolicy that selects the label: the member is unreachable until its pod has the label back.
func TestServiceRestoresLabelBeforeReplacement(t *testing.T) {
	tier.Long(t)
	c := apiServer(t).ready(t)
	patch := []byte(`{"spec":{"recovery":{"memberReplacement":{"afterSeconds":60}}}}`)
	c.must(c.admin.Patch(t.Context(), c.resource(), client.RawPatch(types.MergePatchType, patch)))
	c.members.set(c.url(2), nil)
	c.setSilence(0, 2, time.Hour)
	c.awaitService("cfg-0 cfg-1")
	// The pod must be 60 s old to be replaced. The first periodic restoration would come a minute after that.
	pod := &corev1.Pod{}
	await(t, 100*time.Second, func() string {
		c.must(c.get(pod, "cfg-2"))
		if !plan.HasNormalLabel(pod) {
			return "cfg-2 lacks its label"
		}
		return ""
	})
	if cluster := c.resource(); !plan.AwaitsReplacement(cluster, pod) {
		t.Fatalf("status.operation = %+v, want the removal of cfg-2", cluster.Status.Operation)
	}
	c.lead(3)
	c.setSilence(0, 2, 0)
	c.awaitCondition(v1.ConditionReady, metav1.ConditionTrue, v1.ReasonAllGood)
	c.awaitService("cfg-0 cfg-1 cfg-2")
}

func TestRestorationOutlastsReplacementsWait(t *testing.T) {
	spare := silence.ReplacementRestorationTime - plan.RestorationBeforeReplacement
	if want := 5 * (plan.RequeueStarting + statusTimeout); spare < want {
		t.Errorf("a reconcile has %v to replace a member, want at least %v", spare, want)
	}
}

func TestServiceIsUnchangedWhilePaused(t *testing.T) {
	tier.Long(t)
	c := apiServer(t).ready(t)
	setPolicy := func(policy v1.ReconcilePolicy) {
		patch := fmt.Appendf(nil, `{"spec":{"reconcilePolicy":%q}}`, policy)
		c.must(c.admin.Patch(t.Context(), c.resource(), client.RawPatch(types.MergePatchType, patch)))
	}
	setPolicy(v1.ReconcilePaused)
	c.awaitCondition(v1.ConditionPaused, metav1.ConditionTrue, v1.ReasonPausedBySpec)
	c.setSilence(0, 2, 3*time.Second)
	c.awaitCondition(v1.ConditionQuorumAtRisk, metav1.ConditionTrue, v1.ReasonOneLossStopsWrites)
	c.awaitService("cfg-0 cfg-1 cfg-2")
	setPolicy(v1.ReconcileManaged)
	c.awaitService("cfg-0 cfg-1")
	c.setSilence(0, 2, 0)
	c.awaitCondition(v1.ConditionReady, metav1.ConditionTrue, v1.ReasonAllGood)
}

func TestServiceLabelNeedsNeitherAnnotation(t *testing.T) {
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "cfg-2"}}
	r := &Reconciler{Client: fake.NewClientBuilder().WithObjects(pod).Build()}
	for i, step := range []struct {
		annotation string
		since      time.Time
		want       string
	}{
		{v1.AnnotationSilentSince, time.Now(), resources.ComponentSilent},
		{v1.AnnotationLeftService, time.Now(), resources.ComponentLeaving},
		{v1.AnnotationSilentSince, time.Time{}, resources.ComponentLeaving},
		{v1.AnnotationSilentSince, time.Now(), resources.ComponentLeaving},
		{v1.AnnotationLeftService, time.Time{}, resources.ComponentSilent},
		{v1.AnnotationSilentSince, time.Time{}, resources.ComponentNode},
	} {
		if err := r.setServiceAnnotation(t.Context(), pod, step.annotation, step.since); err != nil {
			t.Fatal(err)
		}
		if err := r.Client.Get(t.Context(), client.ObjectKeyFromObject(pod), pod); err != nil {
			t.Fatal(err)
		}
		if got := pod.Labels[resources.LabelComponent]; got != step.want {
			t.Errorf("step %d: got the label %q, want %q", i, got, step.want)
		}
	}
}
