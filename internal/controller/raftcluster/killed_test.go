package raftcluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// This file kills the operator at every step of every operation: after it writes status.operation, before it
// acts, and after it acts but before it updates the status. The next operator knows only the stored objects.

// errKilled is the error of every call of a killed operator.
var errKilled = errors.New("the operator is no more")

// crashPhase is a point in a reconcile at which an operator may be killed.
type crashPhase string

const (
	afterJournal crashPhase = "after the journal"
	beforeAct    crashPhase = "before the act"
	afterAct     crashPhase = "after the act"
)

// crashPoint is an operation, its step and a crashPhase. The end of an operation has an empty step.
type crashPoint struct {
	operation v1.OperationType
	step      v1.OperationStep
	moment    crashPhase
}

// crashRunner runs operators on a simCluster, and replaces each one that is killed.
type crashRunner struct {
	*simCluster
	operator *Reconciler
	dead     bool
	// reached lists the crash points passed since crashes were enabled. kill decides whether to crash at one,
	// and is nil until then.
	reached []crashPoint
	kill    func(nth int, at crashPoint) bool
	// calls counts all that changed anything.
	calls int
}

// newOperator starts from nothing but what is stored.
func (m *crashRunner) newOperator() {
	m.dead = false
	m.operator = &Reconciler{
		Client:       m.client(m.admin.(client.WithWatch)),
		Live:         m.client(m.admin.(client.WithWatch)),
		Members:      crashingMembers{m},
		Events:       &events.FakeRecorder{},
		DefaultImage: fixture.Image,
		signingKeys:  keySource{last: publishedKeys()},
	}
}

// crashesAt reports whether the operator is killed at this point.
func (m *crashRunner) crashesAt(op *v1.Operation, at crashPhase) bool {
	if m.kill == nil {
		return false
	}
	here := crashPoint{moment: at}
	if op != nil {
		here.operation, here.step = op.Type, op.Step
	}
	m.reached = append(m.reached, here)
	m.dead = m.kill(len(m.reached)-1, here)
	return m.dead
}

// act makes a call that changes something, if the operator lives to make it.
func (m *crashRunner) act(call func() error) error {
	op := m.resource().Status.Operation
	if m.dead || m.crashesAt(op, beforeAct) {
		return errKilled
	}
	m.calls++
	err := call()
	if m.crashesAt(op, afterAct) {
		return errKilled
	}
	return err
}

// write makes a status update, and distinguishes a change of status.operation from other updates.
func (m *crashRunner) write(call func() error) error {
	if m.dead {
		return errKilled
	}
	before := m.resource().Status.Operation
	err := call()
	after := m.resource().Status.Operation
	if plan.SameOperation(before, after) {
		return err
	}
	m.calls++
	if after == nil {
		after = &v1.Operation{Type: before.Type}
	}
	if m.crashesAt(after, afterJournal) {
		return errKilled
	}
	return err
}

func (m *crashRunner) read(call func() error) error {
	if m.dead {
		return errKilled
	}
	return call()
}

// client is the operators' way to the API server.
func (m *crashRunner) client(api client.WithWatch) client.WithWatch {
	return interceptor.NewClient(api, interceptor.Funcs{
		Get: func(
			ctx context.Context, c client.WithWatch, key client.ObjectKey, object client.Object, opts ...client.GetOption,
		) error {
			return m.read(func() error { return c.Get(ctx, key, object, opts...) })
		},
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			return m.read(func() error { return c.List(ctx, list, opts...) })
		},
		Create: func(ctx context.Context, c client.WithWatch, object client.Object, opts ...client.CreateOption) error {
			return m.act(func() error { return c.Create(ctx, object, opts...) })
		},
		Delete: func(ctx context.Context, c client.WithWatch, object client.Object, opts ...client.DeleteOption) error {
			return m.act(func() error {
				m.mayDelete(object)
				defer m.stopped()
				return c.Delete(ctx, object, opts...)
			})
		},
		Patch: func(
			ctx context.Context, c client.WithWatch, object client.Object, patch client.Patch, opts ...client.PatchOption,
		) error {
			return m.act(func() error { return c.Patch(ctx, object, patch, opts...) })
		},
		Apply: func(
			ctx context.Context, c client.WithWatch, object runtime.ApplyConfiguration, opts ...client.ApplyOption,
		) error {
			return m.act(func() error { return c.Apply(ctx, object, opts...) })
		},
		SubResourcePatch: func(
			ctx context.Context,
			c client.Client,
			sub string,
			object client.Object,
			patch client.Patch,
			opts ...client.SubResourcePatchOption,
		) error {
			return m.write(func() error { return c.SubResource(sub).Patch(ctx, object, patch, opts...) })
		},
	})
}

// crashingMembers is the operators' way to the members.
type crashingMembers struct{ *crashRunner }

func (m crashingMembers) ChangeMembership(
	ctx context.Context, baseURL string, access Access, change admin.Change,
) error {
	return m.act(func() error { return m.simCluster.ChangeMembership(ctx, baseURL, access, change) })
}

func (m crashingMembers) TransferLeadership(
	ctx context.Context, baseURL string, access Access, successor string,
) error {
	return m.act(func() error { return m.simCluster.TransferLeadership(ctx, baseURL, access, successor) })
}

// run lets operators work until nothing is left to do: the world moves on with every
// other pass, and each that was killed is followed by another.
func (m *crashRunner) run() {
	m.t.Helper()
	quiet := 0
	for pass := range 400 {
		before := m.calls
		_, err := m.operator.Reconcile(m.t.Context(), ctrl.Request{
			NamespacedName: client.ObjectKey{Namespace: m.namespace, Name: m.name},
		})
		m.checkVoters()
		switch {
		case m.dead:
			m.newOperator()
		case err != nil:
			m.t.Fatalf("a pass ends with %v", err)
		}
		if quiet++; m.calls != before || !m.isReady() {
			quiet = 0
		}
		if quiet == 4 {
			return
		}
		if pass%2 == 1 {
			m.simulate()
		}
	}
	status := m.resource().Status
	m.t.Fatalf("no end: operation %+v, conditions %+v, after %v", status.Operation, status.Conditions, m.reached)
}

func (m *crashRunner) isReady() bool {
	cluster := m.resource()
	return meta.IsStatusConditionTrue(cluster.Status.Conditions, v1.ConditionReady) &&
		meta.IsStatusConditionFalse(cluster.Status.Conditions, v1.ConditionReconciling)
}

// expectConverged checks that the cluster matches its spec.
func (m *crashRunner) expectConverged() {
	m.t.Helper()
	cluster, set := m.resource(), &appsv1.StatefulSet{}
	m.must(m.get(set, m.name))
	var claims corev1.PersistentVolumeClaimList
	var pods corev1.PodList
	m.must(m.admin.List(m.t.Context(), &claims, client.InNamespace(m.namespace)))
	m.must(m.admin.List(m.t.Context(), &pods, client.InNamespace(m.namespace)))
	want, g := int(cluster.Spec.Replicas), m.groups[cluster.Status.ClusterID]
	if cluster.Status.Operation != nil || g == nil || len(g.members) != want || len(m.up(g)) != want ||
		len(claims.Items) != want || len(pods.Items) != want {
		m.t.Fatalf("ends with %d claims, %d pods, group %+v, operation %+v, conditions %+v",
			len(claims.Items), len(pods.Items), g, cluster.Status.Operation, cluster.Status.Conditions)
	}
	for _, pod := range pods.Items {
		if pod.Labels[appsv1.ControllerRevisionHashLabelKey] != set.Status.UpdateRevision {
			m.t.Errorf("pod %s is outdated", pod.Name)
		}
	}
}

// scenario describes one operation from start to finish.
type scenario struct {
	replicas int32
	// begin makes the operation needed.
	begin func(*crashRunner)
	// end makes additional checks of the final state.
	end func(*crashRunner) string
}

var scenarios = map[v1.OperationType]scenario{
	v1.OperationScaleOut: {3, func(m *crashRunner) { m.edit(func(spec *v1.RaftClusterSpec) { spec.Replicas = 5 }) }, nil},
	v1.OperationScaleIn: {5, func(m *crashRunner) {
		m.groups[fixture.ClusterID].leader = m.groups[fixture.ClusterID].members[4].MemberID
		m.edit(func(spec *v1.RaftClusterSpec) { spec.Replicas = 3 })
	}, nil},
	v1.OperationReplace: {3, func(m *crashRunner) { m.cut = "cfg-2" }, func(m *crashRunner) string {
		if done := strings.Join(m.groups[fixture.ClusterID].done,
			", "); done != "Remove cfg-2, AddLearner cfg-2, Promote cfg-2" {
			return "the membership changed by " + done
		}
		return ""
	}},
	v1.OperationRollOut: {3, func(m *crashRunner) {
		m.edit(func(spec *v1.RaftClusterSpec) { spec.Image.Reference = "example.test/conclave:2.0.0" })
	}, func(m *crashRunner) string {
		if m.restarts != 3 {
			return fmt.Sprintf("%d pods were replaced", m.restarts)
		}
		return ""
	}},
	v1.OperationRecoverQuorum: {3, func(m *crashRunner) {
		m.destroy(0)
		m.destroy(2)
		m.edit(func(spec *v1.RaftClusterSpec) {
			spec.Recovery.QuorumLoss = v1.QuorumLossSpec{
				Mode: v1.QuorumLossManual, Survivor: "cfg-1", ConfirmClusterID: fixture.ClusterID,
			}
		})
	}, func(m *crashRunner) string {
		status, claim := m.resource().Status, &corev1.PersistentVolumeClaim{}
		m.must(m.get(claim, resources.ClaimName(m.name, 1)))
		if status.ClusterID == fixture.ClusterID || status.Recovery == nil || status.Recovery.Survivor != "cfg-1" ||
			m.disks[claim.UID].cluster != status.ClusterID {
			return fmt.Sprintf("cluster %s, recovery %+v", status.ClusterID, status.Recovery)
		}
		return ""
	}},
}

// perform runs a scenario, and kills operators where kill says so.
func (d scenario) perform(t *testing.T, kill func(nth int, at crashPoint) bool) []crashPoint {
	t.Helper()
	m := &crashRunner{simCluster: newSimCluster(t, d.replicas)}
	m.newOperator()
	m.run()
	m.expectConverged()
	m.kill, m.restarts = kill, 0
	d.begin(m)
	m.simulate()
	m.simulate()
	m.run()
	m.expectConverged()
	if d.end != nil {
		if wrong := d.end(m); wrong != "" {
			t.Fatalf("ends with %s, after %v", wrong, m.reached)
		}
	}
	return m.reached
}

// stepsOf are the steps that each operation may come to.
var stepsOf = map[v1.OperationType][]v1.OperationStep{
	v1.OperationScaleOut: {v1.StepAddPod, v1.StepAddLearner, v1.StepPromote},
	v1.OperationScaleIn: {v1.StepTransferLeadership, v1.StepLeaveService,
		v1.StepRemoveMember, v1.StepRemovePod, v1.StepDeleteClaim},
	v1.OperationReplace: {v1.StepRemoveMember, v1.StepDeleteClaim,
		v1.StepDeletePod, v1.StepAddLearner, v1.StepPromote},
	v1.OperationRollOut:       {v1.StepTransferLeadership},
	v1.OperationRecoverQuorum: {v1.StepRecoverSurvivor, v1.StepDeleteOthers},
}

// TestOperationsResumeAfterCrashAtAnyStep kills one operator a run. Of equal moments within an operation, it takes
// only the first, except in its full form.
func TestOperationsResumeAfterCrashAtAnyStep(t *testing.T) {
	tier.Long(t)
	for _, operation := range sortedOperations() {
		t.Run(string(operation), func(t *testing.T) {
			t.Parallel()
			killed := map[crashPoint]int{}
			all := scenarios[operation].perform(t, func(int, crashPoint) bool { return false })
			for nth, at := range all {
				if !tier.Full() && killed[at] > 0 && at.operation != "" {
					continue
				}
				scenarios[operation].perform(t, func(n int, here crashPoint) bool {
					if n == nth {
						killed[here]++
					}
					return n == nth
				})
			}
			runs := 0
			for _, count := range killed {
				runs += count
			}
			t.Logf("%d moments, %d of them fatal", len(all), runs)
			for _, step := range stepsOf[operation] {
				counts := []int{
					killed[crashPoint{operation, step, afterJournal}], killed[crashPoint{operation, step, beforeAct}],
					killed[crashPoint{operation, step, afterAct}],
				}
				t.Logf("%s at %s: killed %d times after the journal, %d before the act, %d after it",
					operation, step, counts[0], counts[1], counts[2])
				if slices.Contains(counts, 0) {
					t.Errorf("no operator was killed at one of the moments of %s", step)
				}
			}
			if killed[crashPoint{operation, "", afterJournal}] == 0 {
				t.Error("no operator was killed after the end of the operation")
			}
			for at := range killed {
				if at.step != "" && !slices.Contains(stepsOf[at.operation], at.step) {
					t.Errorf("%s comes to the step %s, which isn't listed", at.operation, at.step)
				}
			}
		})
	}
}

// TestOperationsFinishWithCrashAfterEachWrite kills each operator right
// after the first thing that it has done.
func TestOperationsFinishWithCrashAfterEachWrite(t *testing.T) {
	tier.Long(t)
	for _, operation := range sortedOperations() {
		t.Run(string(operation), func(t *testing.T) {
			killed := 0
			scenarios[operation].perform(t, func(_ int, at crashPoint) bool {
				if at.moment != beforeAct {
					killed++
				}
				return at.moment != beforeAct
			})
			if killed < 2*len(stepsOf[operation]) {
				t.Errorf("only %d operators were killed", killed)
			}
			t.Logf("%d operators were killed", killed)
		})
	}
}

func sortedOperations() []v1.OperationType {
	var operations []v1.OperationType
	for operation := range stepsOf {
		operations = append(operations, operation)
	}
	slices.Sort(operations)
	return operations
}
