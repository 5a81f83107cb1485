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
)

var (
	deployments = flag.Int("deployments", 500, "protected Deployments in BenchmarkOperator")
	rollouts    = flag.Int("rollouts", 20, "how many of them change at once")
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

	bad := s.timeVerdicts(apps[:*rollouts], "crash", v1.ReasonWithdrawn)
	b.ReportMetric(bad[len(bad)/2].Seconds(), "s-to-withdrawal")
	b.ReportMetric(slices.Max(bad).Seconds(), "s-to-withdrawal-max")
	good := s.timeVerdicts(apps[:*rollouts], "good", v1.ReasonSynced)
	b.ReportMetric((good[len(good)/2] - 2*benchBake).Seconds(), "s-beyond-bakes")
	b.ReportMetric((slices.Max(good) - 2*benchBake).Seconds(), "s-beyond-bakes-max")
	b.ReportMetric(peakMiB(b, pid), "peak-MiB")
	b.ReportMetric(0, "ns/op")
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
