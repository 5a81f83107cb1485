package configexport

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/bubble"
	"github.com/conclave-dev/conclave/test/tier"
)

var (
	deploySeeds     = flag.Int("seeds", 0, "the number of seeds of TestRandomDeploys; the default depends on the tier")
	firstDeploySeed = flag.Int("first", 1, "the first seed of TestRandomDeploys")
	tracedSeed      = flag.Int("seed", 0, "run only this seed of TestRandomDeploys, and print what happens")
)

const (
	stepsPerSeed = 30
	// lastDeployLimit leaves time for the scheduled retries of a rollout, and for the longest crash backoff.
	lastDeployLimit = 20 * time.Minute
)

// TestRandomDeploys deploys a protected chart again and again, while people interfere and things break. It runs the
// real exports, the ConfigSet's verdict, and the decisions of the ConfigChannel and the store's leader. Kubernetes
// and the clock are simulated. It checks these promises against what the simulated pods have read:
//
//  1. When the verdict turns Delivered, each used copy has the declared value, and so have its workload's pods.
//     A paused workload or export may stay behind if the verdict names it.
//  2. A copy gets a new value only from the deploy of its template, after a passed or waived trial, or from the
//     stable release.
//  3. After all faults have ended, a deploy of a good value is Delivered.
//  4. A value that skips its trial isn't proven before a bake.
//
// To replay a seed:
//
//	go test ./internal/controller/configexport -run TestRandomDeploys -seed 17
func TestRandomDeploys(t *testing.T) {
	first := *firstDeploySeed
	count := tier.Size(500, 5000)
	switch {
	case *tracedSeed != 0:
		first = *tracedSeed
		count = 1
	case *deploySeeds != 0:
		count = *deploySeeds
	case testing.Short():
		count = 10
	}
	deliveries := 0
	for seed := first; seed < first+count; seed++ {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := newDeployRun(t, seed)
				r.runSteps()
				deliveries += r.deliveries
			})
		})
	}
	t.Logf("%d seeds have checked %d verdicts Delivered", count, deliveries)
}

// TestDeployRegressions replays seeds of TestRandomDeploys that have each found a bug.
func TestDeployRegressions(t *testing.T) {
	tier.Long(t)
	for name, seed := range map[string]int{
		"a return to a release that no pod has run":       200117,
		"an export is deleted while no operator runs":     200293,
		"a rename without replicas":                       200349,
		"a rename without replicas, with pruning":         200796,
		"a paused export is behind in an outage":          200493,
		"new content after a delivery without replicas":   200985,
		"new content after another export's delivery":     201024,
		"a change during an unfinished seed":              201081,
		"a candidate interrupts a bake":                   201901,
		"a seed's restart is refused":                     202250,
		"a workload is undone while its export is paused": 204647,
		"a rename during an update and an outage":         204269,
		"a new image directly after an undo":              210002,
		"an undo of a restart in the second of a start":   400205,
		"crashes on an old copy excuse its return":        500237,
		"crashes in a rescue excuse a bake":               500371,
		"a restored label describes another copy":         700255,
		"a rename finds an abandoned candidate":           701581,
		"a copy is still unused in an outage":             704072,
		"a release drops the keys of an adopted copy":     720231,
		"pods on an edit pass a failed bake":              731380,
		"several edits before a late repair":              751402,
		"a repaired copy is deleted":                      760901,
		"a returning template repeats a restart's value":  772258,
		"a leftover meets a first release":                772390,
		"an original changes while a restart is refused":  772401,
		"a template returns to pods with older content":   780048,
		"a fix waits for a rollout that waits for it":     780307,
		"a candidate fills a lost copy":                   790055,
		"an adopted seed equals the candidate":            804278,
		"a bake begins before its pods":                   821671,
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { newDeployRun(t, seed).runSteps() })
		})
	}
}

// deployRun is the state of one seed.
type deployRun struct {
	*deployCluster
	deployFacts
	t      *testing.T
	seed   int
	random *rand.Rand

	store       deployStore
	storeClient *configsync.Store
	memory      *operatorMemory

	hasCopyPerTemplate bool
	// usesHelm is set if the deploy tool prunes, and applies the ConfigSet last. Otherwise it acts like kubectl apply.
	usesHelm  bool
	workloads []v1.Workload
	// chart is the version that was deployed last, and history lists all versions.
	chart       chartValues
	history     []chartValues
	isDeploying bool

	// refusedKind is the kind of object that the operator can't write, or "".
	refusedKind       string
	lastRefusal       time.Time
	writesUntilKill   int
	operatorDownUntil time.Time
	// hasUnseenEdit is set from a person's change of an object until the exports' next reconcile.
	hasUnseenEdit bool

	deliveries int
	// traced has the last line that traceState has printed for each subject.
	traced map[string]string
}

func newDeployRun(t *testing.T, seed int) *deployRun {
	r := &deployRun{
		t: t, seed: seed, random: rand.New(rand.NewPCG(uint64(seed), 0)),
		deployFacts: newDeployFacts(), memory: newOperatorMemory(), traced: map[string]string{},
	}
	r.deployCluster = &deployCluster{revisions: map[string][]client.Object{}, cluster: &cluster{
		now: time.Now(), objects: map[string]client.Object{}, runs: map[types.UID]string{}, admit: r.admitWrite,
	}}
	r.store.reset()
	options := store.Options{Endpoints: []string{"http://localhost"}, HTTPClient: &http.Client{Transport: &r.store}}
	storeClient, err := store.New(options)
	if err != nil {
		t.Fatal(err)
	}
	r.storeClient = &configsync.Store{Client: storeClient, ClusterID: deployClusterID, Namespace: chartName}

	r.hasCopyPerTemplate = r.chance(65)
	r.usesHelm = r.chance(50)
	r.workloads = []v1.Workload{{Kind: pickOne(r, "Deployment", "Deployment", "StatefulSet"), Name: "front"}}
	if r.chance(50) {
		r.workloads = append(r.workloads, v1.Workload{Kind: pickOne(r, "Deployment", "StatefulSet"), Name: "worker"})
	}
	r.logf("workloads %v, a copy per template: %t, Helm: %t", r.workloads, r.hasCopyPerTemplate, r.usesHelm)
	return r
}

func (r *deployRun) chance(percent int) bool { return r.random.IntN(100) < percent }

func pickOne[T any](r *deployRun, choices ...T) T { return choices[r.random.IntN(len(choices))] }

func (r *deployRun) runSteps() {
	r.deploy(r.withAnyValue(chartValues{chartKeys: chartKeys{original: "settings"}, images: [2]string{"v0", "v0"}}))
	steps := r.chooseSteps()
	for range stepsPerSeed {
		r.advance(pickOne(r, 0, tick, tick, 3*tick))
		patience := pickOne(r, 0, 0, 4*tick, deployBake+4*tick, 4*deployBake)
		isStuck := r.store.isDown || r.refusedKind != "" || r.verdict().Status == metav1.ConditionFalse
		if isStuck && r.verdict().Reason != v1.ReasonBaking {
			patience /= 4
		}
		r.awaitDelivery(patience)
		pickOne(r, steps...)()
	}

	r.endFaults()
	r.writesUntilKill = 0
	last := r.withValue(r.chart, goodValue)
	if r.chance(30) {
		last = r.withNewImage(last)
	}
	r.deploy(last)
	r.awaitDelivery(lastDeployLimit)
	if !r.isDelivered {
		r.failf("promise 3: a good value isn't Delivered: %s: %s", r.verdict().Reason, r.verdict().Message)
	}
}

// awaitDelivery lets time pass until the verdict is Delivered, up to a limit.
func (r *deployRun) awaitDelivery(limit time.Duration) {
	for waited := time.Duration(0); waited < limit && !r.isDelivered; waited += tick {
		r.advance(tick)
	}
}

func (r *deployRun) advance(duration time.Duration) {
	for range duration / tick {
		// Kubernetes and the operator race to react to a change.
		actors := []func(){r.runOperator, r.runKubernetes}
		first := r.random.IntN(2)
		actors[first]()
		actors[1-first]()
		r.store.runLeader()
		r.recordWaivers() // The next rollout may replace a completed one before any verdict.
		r.traceState()
		time.Sleep(tick)
		r.now = time.Now()
	}
}

func (r *deployRun) runKubernetes() {
	r.runControllers()
	r.recordPods()
}

func (r *deployRun) failf(format string, args ...any) {
	r.traceState()
	r.t.Fatalf("FAILED seed=%d: %s", r.seed, fmt.Sprintf(format, args...))
}

func (r *deployRun) logf(format string, args ...any) {
	if *tracedSeed != 0 {
		fmt.Fprintln(r.t.Output(), r.now.UTC().Format(time.TimeOnly), fmt.Sprintf(format, args...))
	}
}

// traceState prints the changes of the pods, the channel and the statuses. It marks an unready pod with "!", and a
// trial pod with "?".
func (r *deployRun) traceState() {
	if *tracedSeed == 0 {
		return
	}
	trace := func(subject, state string) {
		if r.traced[subject] != state {
			r.traced[subject] = state
			r.logf("  %s: %.300s", subject, state)
		}
	}
	pods := ""
	for _, pod := range all[*corev1.Pod](r.cluster) {
		if !isKept(pod) {
			marks := map[bool]string{true: "?"}[onTrial(pod)] + map[bool]string{false: "!"}[isReady(pod)]
			pods += fmt.Sprintf("%s:%s=%s%s ", pod.Labels["app"], pod.Spec.Containers[0].Image, r.runs[pod.UID], marks)
		}
	}
	trace("pods", pods)
	last := &r.store.channel.Rollout
	trace("channel", fmt.Sprint("stable ", r.store.stableKeys(), last.State, r.store.lastRolloutKeys(), " ", last.Reason))
	for _, export := range all[*v1.ConfigExport](r.cluster) {
		if ready := meta.FindStatusCondition(export.Status.Conditions, v1.ConditionReady); ready != nil {
			trace(export.Name, ready.Reason+": "+ready.Message)
		}
	}
	trace("verdict", r.verdict().Reason+": "+r.verdict().Message)
}
