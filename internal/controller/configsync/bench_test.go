package configsync_test

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configchannel"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

var (
	deployments = flag.Int("deployments", 500, "protected Deployments in BenchmarkOperator")
	rollouts    = flag.Int("rollouts", 20, "how many of them change at once")
	importers   = flag.Int("importers", 200, "services in BenchmarkImportWave")
)

const (
	benchBake        = 10 * time.Second
	appsPerNamespace = 25
	// operatorVariable makes this test program an operator, so that its memory can be measured. It holds an operatorInput.
	operatorVariable = "CONCLAVE_TEST_CONFIG_OPERATOR"
)

type operatorInput struct{ API, User, Store string }

// runOperator serves all namespaces until its standard input ends.
func runOperator(input string) error {
	var in operatorInput
	if err := json.Unmarshal([]byte(input), &in); err != nil {
		return err
	}
	if err := v1.AddToScheme(scheme.Scheme); err != nil {
		return err
	}
	klog.SetSlogLogger(slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError})))
	ctrl.SetLogger(klog.Background())
	account := &rest.Config{Host: in.API, Impersonate: rest.ImpersonationConfig{UserName: in.User}, QPS: -1}
	mgr, err := newOperator(account, in.Store, configsync.Options{}, true, configchannel.PrometheusOptions{})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer cancel()
		_, _ = io.Copy(io.Discard, os.Stdin)
	}()
	return mgr.Start(ctx)
}

func (s *fixture) startOperatorProcess() (pid int) {
	input, err := json.Marshal(operatorInput{s.proxy.url, s.home, s.address})
	must(s.t, err)
	program, err := os.Executable()
	must(s.t, err)
	cmd := exec.CommandContext(s.t.Context(), program)
	cmd.Env = []string{operatorVariable + "=" + string(input)}
	cmd.Stderr = os.Stderr
	_, err = cmd.StdinPipe()
	must(s.t, err)
	must(s.t, cmd.Start())
	s.t.Cleanup(func() { _ = cmd.Wait() }) // The context has killed it.
	return cmd.Process.Pid
}

// BenchmarkOperator measures the reads at rest, the times to a verdict and the memory. Pods start
// at once, so the times are Conclave's own. Run it with -benchtime=1x, on Linux.
func BenchmarkOperator(b *testing.B) {
	if *rollouts < 1 || *rollouts > *deployments {
		b.Fatalf("-rollouts must be from 1 to -deployments, which is %d", *deployments)
	}
	s := fixtureWithPods(b)
	pid := s.startOperatorProcess()
	var apps []*app
	for i := range *deployments {
		namespace := fmt.Sprint("apps-", i/appsPerNamespace)
		if i%appsPerNamespace == 0 {
			must(b, s.api.Create(b.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}))
		}
		apps = append(apps, s.newApp(namespace, fmt.Sprint("app", i), benchBake))
	}
	awaitSynced(apps...)
	s.proxy.awaitIdle(b)

	before := s.proxy.reads.Load()
	time.Sleep(time.Minute)
	b.ReportMetric(float64(s.proxy.reads.Load()-before)/float64(len(apps)), "reads/min/Deployment")

	reportCost := s.measureCost(b, pid)
	bad := s.timeVerdicts(apps[:*rollouts], "crash", v1.ReasonWithdrawn)
	b.ReportMetric(bad[len(bad)/2].Seconds(), "s-to-withdrawal")
	b.ReportMetric(slices.Max(bad).Seconds(), "s-to-withdrawal-max")
	good := s.timeVerdicts(apps[:*rollouts], "good", v1.ReasonSynced)
	b.ReportMetric((good[len(good)/2] - 2*benchBake).Seconds(), "s-beyond-bakes")
	b.ReportMetric((slices.Max(good) - 2*benchBake).Seconds(), "s-beyond-bakes-max")
	reportCost()
}

// BenchmarkImportWave measures the time from a commit of a shared file to the end of its rollout, in which each
// importer tries the file in a rollout of its own. The cost also covers the importers' return to rest. Run it with
// -benchtime=1x, on Linux.
func BenchmarkImportWave(b *testing.B) {
	if *importers < 1 {
		b.Fatal("-importers must be at least 1")
	}
	w := &waves{fixture: fixtureWithProxy(b), services: *importers}
	pid := w.startOperatorProcess()
	w.startServices()
	// A new leader begins no step until it has had the time to hear from all readers.
	w.within("the leader's list of readers", "true", func() any {
		page, err := w.store.Readers(b.Context(), w.pay, store.ReadersOptions{Limit: 1})
		return err == nil && page.Complete
	})

	reportCost := w.measureCost(b, pid)
	began := time.Now()
	w.shareMode("v2")
	w.within("the deliveries", fmt.Sprint(w.services), func() any { return w.delivered()["mode: v2"] })
	w.within("the rollout's end", "completed", func() any { return w.sourceRollout().State })
	b.ReportMetric(time.Since(began).Seconds(), "s-beyond-bakes")
	w.within("the rest after the change", w.allCurrent(), w.states)
	w.within("the ConfigSets' status", "0", w.importsNotCurrent)
	reportCost()
}

// importsNotCurrent counts the imports whose status has another state than Current.
func (w *waves) importsNotCurrent() any {
	var sets v1.ConfigSetList
	must(w.t, w.api.List(w.t.Context(), &sets))
	count := 0
	for _, set := range sets.Items {
		if len(set.Status.Imports) > 0 && set.Status.Imports[0].State != v1.ImportCurrent {
			count++
		}
	}
	return count
}

// measureCost returns a function that reports what the operator and the member have used since this call, and their
// peak memory. test/measure/bench reads these metrics by their units.
func (s *fixture) measureCost(b *testing.B, operator int) (report func()) {
	member := s.nodes[0].PID()
	operatorCPU, memberCPU := cpuMillis(b, operator), cpuMillis(b, member)
	reads, writes := s.proxy.reads.Load(), s.proxy.writes.Load()
	return func() {
		b.ReportMetric(cpuMillis(b, operator)-operatorCPU, "operator-ms")
		b.ReportMetric(cpuMillis(b, member)-memberCPU, "member-ms")
		b.ReportMetric(peakMiB(b, operator), "operator-MiB")
		b.ReportMetric(peakMiB(b, member), "member-MiB")
		b.ReportMetric(float64(s.proxy.reads.Load()-reads), "API-reads")
		b.ReportMetric(float64(s.proxy.writes.Load()-writes), "API-writes")
		b.ReportMetric(0, "ns/op")
	}
}

// timeVerdicts commits a mode for all apps. It returns the times from the first commit until each
// ConfigChannel has a reason, in order.
func (s *fixture) timeVerdicts(apps []*app, mode, reason string) (times []time.Duration) {
	api, err := client.NewWithWatch(s.env.Config, client.Options{})
	must(s.t, err)
	channels := new(v1.ConfigChannelList)
	must(s.t, api.List(s.t.Context(), channels, client.Limit(1)))
	from := &metav1.ListOptions{ResourceVersion: channels.ResourceVersion, TimeoutSeconds: new(int64(120))}
	changes, err := api.Watch(s.t.Context(), channels, &client.ListOptions{Raw: from})
	must(s.t, err)
	defer changes.Stop()

	began, waiting := time.Now(), map[client.ObjectKey]bool{}
	for _, a := range apps {
		a.commit(mode)
		waiting[a.key] = true
	}
	for len(waiting) > 0 {
		change := <-changes.ResultChan()
		channel, ok := change.Object.(*v1.ConfigChannel)
		if !ok {
			s.t.Fatalf("these never said %s: %v", reason, waiting)
		}
		key := client.ObjectKeyFromObject(channel)
		if waiting[key] && meta.FindStatusCondition(channel.Status.Conditions, v1.ConditionReady).Reason == reason {
			delete(waiting, key)
			times = append(times, time.Since(began))
		}
	}
	return times
}

// peakMiB returns the most resident memory that a process has had.
func peakMiB(t testing.TB, pid int) float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	must(t, err)
	_, figure, _ := strings.Cut(string(status), "VmHWM:")
	var kiB float64
	_, err = fmt.Sscan(figure, &kiB)
	must(t, err)
	return kiB / 1024
}

// cpuMillis returns the CPU time that a process has used; see proc_pid_stat(5).
func cpuMillis(t testing.TB, pid int) float64 {
	const millisPerTick = 10
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	must(t, err)
	_, afterName, _ := strings.Cut(string(stat), ") ")
	var user, system float64
	_, err = fmt.Sscan(strings.Join(strings.Fields(afterName)[11:], " "), &user, &system)
	must(t, err)
	return (user + system) * millisPerTick
}
