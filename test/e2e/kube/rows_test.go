package kube

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/conclave-dev/conclave/test/e2e/history"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// A row is one subtest of TestKube: a scenario and its expected behaviour. Rows share one Kubernetes. If a row
// removes the operator or the sample cluster, the next row that needs it creates it again.
type row struct {
	// name is the subtest's name, for -run 'TestKube/NAME' with underscores for spaces.
	name string
	// tier is tier.CI, tier.Long or tier.Release.
	tier  func(testing.TB)
	needs needs
	run   func(*suite, *testing.T)
	// expected is the expected behaviour, for the table in test/e2e/kube/results.md. A row without it has no
	// line there.
	expected string
}

// needs is the set of a row's preconditions. See provide.
type needs int

const (
	// anOperator is the chart, installed, with one operator ready.
	anOperator needs = 1 << iota
	// aCluster is the sample cluster, Ready with three members, and an operator.
	aCluster
	// aWriter is the image of ../writer. Without it, the row is skipped.
	aWriter
	// nodeControl is the Kubernetes of test/harness/kube, whose nodes the test can cut off and stop. Without it, the row
	// is skipped.
	nodeControl

	nothing needs = 0
)

// rows lists all rows in the order in which they run. Related rows have their own list in another file.
var rows = slices.Concat(
	upgradeRows,
	pacingRows,
	[]row{
		{name: "follow the README", tier: tier.CI, needs: nothing, run: (*suite).followReadme},
		{name: "deploy from a private registry", tier: tier.Long, needs: nothing, run: (*suite).deployFromPrivateRegistry},
		{name: "publish, verify and install a release", tier: tier.Long, needs: nothing, run: (*suite).publishRelease},
		{name: "install the chart", tier: tier.Long, needs: nothing, run: (*suite).installChart},
		{name: "test the chart", tier: tier.Long, needs: anOperator, run: (*suite).testChart},
		{name: "form a cluster of three", tier: tier.CI, needs: anOperator, run: (*suite).formCluster},
		{name: "write in one pod and read in another", tier: tier.Long, needs: aCluster, run: (*suite).useCluster},
		{name: "restart the operator", tier: tier.Long, needs: aCluster, run: (*suite).restartOperator},
		{
			name: "renew the certificates", tier: tier.CI, needs: aCluster | aWriter, run: (*suite).renewCertificates,
			expected: "All members load them without a restart. No write fails.",
		},
	},
	pluginRows,
	closedRows,
	failureRows,
	partitionRows,
	recoveryRows,
	rolloutRows,
	[]row{
		{
			name: "scale to five, three, one and three", tier: tier.Release,
			needs: aCluster | aWriter, run: (*suite).scaleCluster,
			expected: "Scaling survives a restart of the operator. No write fails.",
		},
		{name: "refuse an invalid resource", tier: tier.Long, needs: aCluster, run: (*suite).refuseInvalid},
		{name: "name an image that doesn't exist", tier: tier.Release, needs: anOperator, run: (*suite).nameMissingImage},
		{
			name: "use a volume that a member may not write", tier: tier.Long,
			needs: anOperator | nodeControl, run: (*suite).useUnwritableVolume,
		},
		{
			name:  "delete the cluster and take its volumes up again",
			tier:  tier.Long,
			needs: aCluster,
			run:   (*suite).deleteAndAdopt,
		},
		{name: "delete the cluster with its volumes", tier: tier.Long, needs: aCluster, run: (*suite).deleteWithVolumes},
	},
	productionRows,
	declaredRows,
	configRows,
	channelRows,
	exportRows,
	explainRows,
	comparisonRows,
	limitRows,
	[]row{
		{name: "uninstall the chart and keep the type", tier: tier.Long, needs: anOperator, run: (*suite).uninstallChart},
	},
)

// runRow runs a row as a subtest and records its result. It returns false if the row failed.
func (s *suite) runRow(t *testing.T, r row) bool {
	began := time.Now()
	selected, skipped := false, false
	ok := t.Run(r.name, func(t *testing.T) {
		if !rowsAreNamed() {
			r.tier(t)
		}
		selected = true
		t.Cleanup(func() {
			skipped = t.Skipped()
			if t.Failed() {
				s.printEvidence(t)
			}
		})
		s.current, s.provided = new(outcome), false
		s.provide(t, r)
		s.provided = r.needs != nothing // A row without needs installs the chart, so its failure ends the suite.
		r.run(s, t)
	})
	if selected {
		s.selected++
		t.Logf("%s: %v", r.name, time.Since(began).Round(time.Millisecond))
		s.addTableLine(r, ok, skipped)
		s.writeTable(t)
	}
	return ok
}

// rowsAreNamed reports whether -run names rows, as in TestKube/NAME. Such rows run whatever their tier.
func rowsAreNamed() bool {
	return strings.Contains(flag.Lookup("test.run").Value.String(), "/")
}

// provide installs the operator and creates the sample cluster, if the row needs them. It calls tier.Missing for
// other unmet needs.
func (s *suite) provide(t *testing.T, r row) {
	t.Helper()
	if r.needs&aWriter != 0 {
		s.needWriter(t)
	}
	if r.needs&nodeControl != 0 {
		s.needNodeControl(t)
	}
	if r.needs&(anOperator|aCluster) == 0 {
		return
	}
	s.restoreNodes(t)
	if pods, err := s.operatorPods(t.Context()); err != nil || len(pods) == 0 {
		s.installChart(t)
	}
	if r.needs&aCluster == 0 {
		return
	}
	if cluster, err := s.cluster(t.Context(), sampleCluster); err != nil || cluster.Spec.Replicas != 3 {
		s.applySample(t)
	}
	s.awaitSize(t, 3)
}

// restoreNodes reconnects and starts the nodes that a failed row may have left unready.
func (s *suite) restoreNodes(t *testing.T) {
	t.Helper()
	if !s.ownKube {
		return
	}
	var list corev1.NodeList
	if err := s.client.List(t.Context(), &list); err != nil {
		t.Fatal(err)
	}
	for i := range list.Items {
		if node := &list.Items[i]; !nodeReady(node) {
			number := nodeNumber(node.Name)
			_, _ = s.try(t.Context(), "", "kube", "heal", number)
			_, _ = s.try(t.Context(), "", "kube", "start", number) // This fails if the node already runs.
			s.awaitNode(t, node.Name, corev1.ConditionTrue)
		}
	}
}

// nodeReady reports whether Kubernetes says that a node is ready.
func nodeReady(node *corev1.Node) bool {
	return slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
}

// nodeNumber returns a node's number, as the command `kube` takes it.
func nodeNumber(name string) string {
	number, err := strconv.Atoi(name[len("node"):])
	if err != nil {
		panic(fmt.Sprintf("node %q isn't one of test/harness/kube", name))
	}
	return strconv.Itoa(number)
}

// A faultRun injects one fault while a writer pod records its requests. Call inject, then repair if the fault
// doesn't end by itself, and then awaitRecovery.
type faultRun struct {
	*writerPod
	// since is the start of the recovery time: the last call of inject or repair.
	since time.Time
}

// startFaultRun starts a writer pod with the given name. An empty node means any node.
func (s *suite) startFaultRun(t *testing.T, name, node string) *faultRun {
	t.Helper()
	return &faultRun{writerPod: s.startWriter(t, name, node)}
}

// inject marks the time in the writer's history, and causes the fault.
func (tr *faultRun) inject(t *testing.T, fault func()) {
	t.Helper()
	tr.mark(t, "struck")
	tr.since = time.Now()
	fault()
}

// repair marks the time in the writer's history, and ends the fault.
func (tr *faultRun) repair(t *testing.T, heal func()) {
	t.Helper()
	tr.mark(t, "mended")
	tr.since = time.Now()
	heal()
}

// awaitRecovery waits until the cluster is Ready with the given size and writes succeed. It then checks the
// writer's history and records the times for the table. The row must first wait until the status shows the
// fault, or an outdated Ready would count.
func (tr *faultRun) awaitRecovery(t *testing.T, replicas int) *history.History {
	t.Helper()
	tr.awaitSize(t, replicas)
	ready := time.Since(tr.since)
	tr.mark(t, "recovered")
	tr.awaitWrites(t, enoughWrites)
	h := tr.stop(t)
	struck := h.At("struck")
	pause := h.LongestPause(struck, h.At("stopped")).Length()
	tr.current.pause = pause
	tr.current.ready = ready
	tr.recordMeasurement(tr.name+": longest pause of writes", pause)
	tr.recordMeasurement("  Ready again after", ready)
	tr.recordMeasurement("  meanwhile", h.Count(struck))
	return h
}
