package configexport

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/bubble"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

var (
	deploySeeds     = flag.Int("seeds", 0, "the number of seeds of TestRandomDeploys; the default depends on the tier")
	firstDeploySeed = flag.Int("first", 1, "the first seed of TestRandomDeploys")
	tracedSeed      = flag.Int("seed", 0, "run only this seed of TestRandomDeploys, and print what happens")
	traceDeploys    = flag.Bool("trace", false, "print what happens in TestDeployRegressions")
)

// lastDeployLimit leaves time for the scheduled retries of a rollout, and for the longest crash backoff.
const lastDeployLimit = 20 * time.Minute

// seedsPerRareFailure limits the rate of seeds whose failure is only counted.
const seedsPerRareFailure = 100

func isTracing() bool { return *tracedSeed != 0 || *traceDeploys }

// TestRandomDeploys deploys a protected chart again and again, while people interfere and things break. It runs the
// real exports, the ConfigSet's verdict, and the decisions of the ConfigChannel and the store's leader. Kubernetes
// and the clock are simulated. It checks these promises against what the simulated pods have read:
//
//  1. When the verdict turns Delivered, each used copy has the declared value, and so have its workload's pods.
//     A paused workload or export may stay behind if the verdict names it.
//  2. A copy gets a new value only from the deploy of its template, after a passed or waived trial, or from the
//     stable release.
//  3. After all faults have ended, a deploy of a good value is Delivered, and so is a rollback to a good version.
//     A person may have to delete a StatefulSet's running pod, if Kubernetes waits for it and the verdict names it.
//  4. A value that skips its trial isn't proven before a bake.
//  5. A deploy of a good value and good images never fails, unless somebody undoes it, or the value was withdrawn
//     before.
//  6. The operator restarts a workload only if its copy has changed, or a pod runs another value.
//  7. The operator deletes a running pod only if it is unready, and only for a change that the operator has made
//     itself. It deletes no running pod of a StatefulSet while another is stopping.
//
// A false Delivered and a breach of promise 7 always fail the test. Any other breach that takes two unusual events is
// only counted, and -v prints it. The test fails if more than one seed in seedsPerRareFailure has such a breach.
//
// The cure for a seed can do harm that no promise watches. So add a rule to the controller only for:
//
//   - a false success;
//   - a failure that needs at most one kind of unusual event: a fault, a manual change, a rename or a migration; or
//   - a story on a real Kubernetes that ends worse than with plain Helm.
//
// Any other failing seed is counted, and not cured. About one seed in 200 is counted. These are the known causes:
//
//   - A rename or an edited copy meets a restore, a pause or a fault. A workload then restarts without need, or while
//     its copy has the edit.
//   - A rename abandons an update, and is reversed after another unusual event. A rollback may then return to the
//     abandoned candidate.
//   - A Deployment is resumed while the write of a candidate is refused. It then gets that candidate without a trial.
//   - An undo meets a rename, and fails a later deploy.
//
// The test doesn't see a stale Delivered after a manual change, because it lets the exports see each such change
// before it reads the verdict.
//
// Each seed has 30 events. make test runs 4 seeds, make test-long 500, and make release-check 5,000. -first chooses
// other seeds. To replay a seed, and print its script:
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
		count = 4
	}
	deliveries := 0
	rareFailures := 0
	seedsWithDeletion := 0
	for seed := first; seed < first+count; seed++ {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := newDeployRun(t)
				defer func() { r.logf("the script:\n%s", r.script) }()
				r.runSeed(seed)
				deliveries += r.deliveries
				seedsWithDeletion += min(r.manualDeletions, 1)
				if r.rareFailure != "" {
					rareFailures++
				}
			})
		})
	}
	t.Logf("%d seeds have checked %d verdicts Delivered. In %d a person deleted a pod, and %d had a rare failure",
		count, deliveries, seedsWithDeletion, rareFailures)
	if limit := count / seedsPerRareFailure; limit > 0 && rareFailures > limit {
		t.Errorf("%d of %d seeds had a rare failure, want at most %d", rareFailures, count, limit)
	}
}

// TestDeployRegressions replays scripts of TestRandomDeploys that have each found a bug. To add one, save the script
// that a failing seed prints. With -trace, the test prints what happens.
func TestDeployRegressions(t *testing.T) {
	tier.Long(t)
	paths, err := filepath.Glob("testdata/deploys/*.txt")
	if err != nil || len(paths) == 0 {
		t.Fatalf("found %d scripts: %v", len(paths), err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
			script, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			bubble.Test(t, func(t *testing.T) {
				r := newDeployRun(t)
				r.replay(string(script))
				if r.rareFailure != "" {
					t.Errorf("the script breaks a promise again: %s", r.rareFailure)
				}
			})
		})
	}
}

// deployRun is the state of one seed.
type deployRun struct {
	*deployCluster
	deployFacts
	goodDeployFacts
	t      *testing.T
	source *seekableSource
	random *rand.Rand
	// script has the steps that a seed has yielded so far.
	script string

	store       deployStore
	storeClient *configsync.Store
	memory      *operatorMemory

	hasCopyPerTemplate bool
	// usesHelm is set if the deploy tool prunes, and applies the ConfigSet last. Otherwise it acts like kubectl apply.
	usesHelm  bool
	workloads []v1.Workload
	// variants has each workload's kind as the script names it, such as recreateKind.
	variants [2]string
	// traits has the traits of the chart's programs, and firstStarts says when a container first ran each image.
	traits      map[string]bool
	firstStarts map[string]time.Time
	// chart is the version that was deployed last, and history lists all versions.
	chart       chartValues
	history     []chartValues
	isDeploying bool

	// refusedKind is the kind of object that the operator can't write, or "".
	refusedKind       string
	lastRefusal       time.Time
	writesUntilKill   int
	operatorDownUntil time.Time
	// hasUnseenEdit is set from a person's change of an object or the channel until the exports' next reconcile.
	hasUnseenEdit bool

	deliveries int
	// eventCounts counts the events, by "KIND REASON".
	eventCounts map[string]int
	// traced has the last line that traceState has printed for each subject.
	traced map[string]string
}

func newDeployRun(t *testing.T) *deployRun {
	source := new(seekableSource)
	r := &deployRun{
		t: t, source: source, random: rand.New(source),
		deployFacts: newDeployFacts(), goodDeployFacts: newGoodDeployFacts(),
		memory: newOperatorMemory(), traced: map[string]string{}, eventCounts: map[string]int{},
		traits: map[string]bool{}, firstStarts: map[string]time.Time{},
	}
	r.deployCluster = &deployCluster{&cluster{
		now: time.Now(), objects: map[string]client.Object{}, runs: map[types.UID]string{},
		program: r.programOf, admit: r.admitWrite,
	}}
	r.store.reset()
	options := store.Options{Endpoints: []string{"http://localhost"}, HTTPClient: &http.Client{Transport: &r.store}}
	storeClient, err := store.New(options)
	if err != nil {
		t.Fatal(err)
	}
	r.storeClient = &configsync.Store{Client: storeClient, ClusterID: deployClusterID, Namespace: chartName}
	return r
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
		r.recordWithdrawal()
		r.recordWaivers() // The next rollout may replace a completed one before any verdict.
		r.traceState()
		r.runKubeletUntilNextTick()
	}
}

// runKubeletUntilNextTick steps the pods in each second, so that their statuses have a real kubelet's times.
func (r *deployRun) runKubeletUntilNextTick() {
	pods := all[*corev1.Pod](r.cluster)
	time.Sleep(tick)
	for r.now = r.now.Add(time.Second); r.now.Before(time.Now()); r.now = r.now.Add(time.Second) {
		for _, pod := range pods {
			r.stepPod(pod)
		}
	}
	r.recordPods()
}

func (r *deployRun) runKubernetes() {
	r.step()
	r.recordPods()
}

func (r *deployRun) failf(format string, args ...any) {
	r.traceState()
	r.t.Fatalf("FAILED seed=%d: %s", r.source.seed, fmt.Sprintf(format, args...))
}

func (r *deployRun) logf(format string, args ...any) {
	if isTracing() {
		fmt.Fprintln(r.t.Output(), r.now.UTC().Format(time.TimeOnly), fmt.Sprintf(format, args...))
	}
}

// traceState prints the changes of the pods, the channel and the statuses. It marks an unready pod with "!", and a
// trial pod with "?".
func (r *deployRun) traceState() {
	if !isTracing() {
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
