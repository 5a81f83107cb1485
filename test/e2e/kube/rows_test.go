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
	"github.com/conclave-dev/conclave/test/tier"
)

// row is a scenario and its expected behaviour: a
// subtest of TestKube. It leaves the sample cluster Ready with three members, or
// says by its needs that the next row makes it anew.
type row struct {
	// name is the subtest's name, for -run 'TestKube/NAME' with underscores for spaces.
	name string
	// tier is tier.CI, tier.Long or tier.Release.
	tier  func(testing.TB)
	needs needs
	tell  func(*story, *testing.T)
	// must is the expected behaviour, for the table in docs/contribute/testing.md.
	// A row without it has no line there.
	must string
}

// needs is what has to be there before a row is told. What is missing is made.
type needs int

const (
	// anOperator is the chart, installed, with one operator ready.
	anOperator needs = 1 << iota
	// aCluster is the sample cluster, Ready with three members, and an operator.
	aCluster
	// aWriter is the image of ./writer. The row is skipped without.
	aWriter
	// cables are nodes that can be cut off. The row is skipped without.
	cables

	nothing needs = 0
)

// rows are all rows in the order in which they are told. Those that belong
// together have a list in the file that tells them.
var rows = slices.Concat(
	upgradeRows,
	pacingRows,
	[]row{
		{name: "follow the README", tier: tier.CI, needs: nothing, tell: (*story).followReadme},
		{name: "install the chart", tier: tier.Long, needs: nothing, tell: (*story).installChart},
		{name: "test the chart", tier: tier.Long, needs: anOperator, tell: (*story).testChart},
		{name: "form a cluster of three", tier: tier.CI, needs: anOperator, tell: (*story).formCluster},
		{name: "write in one pod and read in another", tier: tier.Long, needs: aCluster, tell: (*story).useCluster},
		{name: "restart the operator", tier: tier.Long, needs: aCluster, tell: (*story).restartOperator},
		{
			name: "renew the certificates", tier: tier.CI, needs: aCluster | aWriter, tell: (*story).renewCertificates,
			must: "All members load them without a restart. No write fails.",
		},
	},
	pluginRows,
	failureRows,
	partitionRows,
	recoveryRows,
	rolloutRows,
	[]row{
		{
			name: "scale to five, three, one and three", tier: tier.Release, needs: aCluster | aWriter, tell: (*story).scaleCluster,
			must: "Scaling survives a restart of the operator. No write fails.",
		},
		{name: "refuse an invalid resource", tier: tier.Long, needs: aCluster, tell: (*story).refuseInvalid},
		{name: "name an image that doesn't exist", tier: tier.Release, needs: anOperator, tell: (*story).nameMissingImage},
		{name: "delete the cluster and take its volumes up again", tier: tier.Long, needs: aCluster, tell: (*story).deleteAndAdopt},
		{name: "delete the cluster with its volumes", tier: tier.Long, needs: aCluster, tell: (*story).deleteWithVolumes},
	},
	productionRows,
	configRows,
	channelRows,
	exportRows,
	comparisonRows,
	limitRows,
	[]row{
		{name: "uninstall the chart and keep the type", tier: tier.Long, needs: anOperator, tell: (*story).uninstallChart},
	},
)

// tellRow tells one row as a subtest, notes what came of it, and reports whether it
// failed in nothing.
func (s *story) tellRow(t *testing.T, r row) bool {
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
		s.now, s.provided = new(outcome), false
		s.provide(t, r)
		s.provided = r.needs != nothing // or else it is what all others need
		r.tell(s, t)
	})
	if selected {
		s.told++
		t.Logf("%s: %v", r.name, time.Since(began).Round(time.Millisecond))
		s.note(r, ok, skipped)
		s.writeTable(t)
	}
	return ok
}

// rowsAreNamed reports whether -run names rows, as in TestKube/NAME. Such rows run whatever their tier.
func rowsAreNamed() bool {
	return strings.Contains(flag.Lookup("test.run").Value.String(), "/")
}

// provide makes what a row needs, or skips it.
func (s *story) provide(t *testing.T, r row) {
	t.Helper()
	if r.needs&aWriter != 0 {
		s.needWriter(t)
	}
	if r.needs&cables != 0 {
		s.needCables(t)
	}
	if r.needs&(anOperator|aCluster) == 0 {
		return
	}
	s.mendNodes(t)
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

// mendNodes brings back the nodes that a row which failed may have left cut off
// or stopped.
func (s *story) mendNodes(t *testing.T) {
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
			_, _ = s.try(t.Context(), "", "kube", "start", number) // fails on one that runs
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

// nodeNumber is what `kube` calls a node.
func nodeNumber(name string) string {
	number, err := strconv.Atoi(name[len("node"):])
	if err != nil {
		panic(fmt.Sprintf("node %q isn't one of test/kube", name))
	}
	return strconv.Itoa(number)
}

// trial is a fault under the eyes of a witness: strike begins it, mend ends it if
// somebody has to, and recover waits until all is as before.
type trial struct {
	*witness
	// since is the moment from which on the cluster has what it needs to become
	// Ready: of the fault, or of the mending.
	since time.Time
}

// startTrial starts a writer of that name, on a node if that isn't empty.
func (s *story) startTrial(t *testing.T, name, node string) *trial {
	t.Helper()
	return &trial{witness: s.startWitness(t, name, node)}
}

// strike notes the moment and does the harm.
func (tr *trial) strike(t *testing.T, harm func()) {
	t.Helper()
	tr.mark(t, "struck")
	tr.since = time.Now()
	harm()
}

// mend notes the moment and takes the harm away.
func (tr *trial) mend(t *testing.T, heal func()) {
	t.Helper()
	tr.mark(t, "mended")
	tr.since = time.Now()
	heal()
}

// recover waits until the cluster is Ready with so many members and writes go on,
// has the history judged, and notes for the table how long that took. Before, the
// row has to have seen that the status knows of the fault.
func (tr *trial) recover(t *testing.T, replicas int) *history.History {
	t.Helper()
	tr.awaitSize(t, replicas)
	ready := time.Since(tr.since)
	tr.mark(t, "recovered")
	tr.awaitWrites(t, enoughWrites)
	h := tr.stop(t)
	struck := h.At("struck")
	pause := h.LongestPause(struck, h.At("stopped")).Length()
	tr.now.pause, tr.now.ready, tr.now.writes = pause, ready, h.Count(0).Acknowledged
	tr.measured(tr.name+": longest pause of writes", pause)
	tr.measured("  Ready again after", ready)
	tr.measured("  meanwhile", h.Count(struck))
	return h
}
