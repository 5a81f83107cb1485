package raftcluster

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	promnames "github.com/prometheus/common/model"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/lease"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/test/harness"
)

// This file runs the operator as a process of its own: this test's program, started
// again, which puts the operator together as cmd/operator does.

// operatorVariable makes this test's program an operator. It reads an
// operatorInput from its standard input.
const operatorVariable = "CONCLAVE_TEST_OPERATOR"

// membersAddress is where all members of all clusters answer. Whatever name the
// operator looks up is at this address, which nothing else uses.
var membersAddress = net.IPv4(127, 77, 0, 1).To4()

// operatorInput tells an operator where the API server is, who it is, and where it
// tells its metrics.
type operatorInput struct {
	Host, Account                   string
	CAData, CertData, KeyData       []byte
	MetricsAddress, LeaderNamespace string
}

// operatorMain is main of the operator's process.
func operatorMain() int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	ctrl.SetLogger(klog.Background())
	var in operatorInput
	if err := json.NewDecoder(os.Stdin).Decode(&in); err != nil {
		fmt.Fprintln(os.Stderr, "read the input:", err)
		return 1
	}
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		here, there := net.Pipe()
		go answerNames(there)
		return here, nil
	}}
	if err := runProcess(ctx, in); err != nil {
		fmt.Fprintln(os.Stderr, "operator:", err)
		return 1
	}
	return 0
}

func runProcess(ctx context.Context, in operatorInput) error {
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, v1.AddToScheme} {
		if err := add(scheme); err != nil {
			return err
		}
	}
	apiServer := &rest.Config{
		Host: in.Host, QPS: -1, TLSClientConfig: rest.TLSClientConfig{
			CAData: in.CAData, CertData: in.CertData, KeyData: in.KeyData,
		},
		Impersonate: rest.ImpersonationConfig{UserName: "system:serviceaccount:default:" + in.Account},
	}
	apiServer.Wrap(lease.Fence)
	mgr, err := ctrl.NewManager(apiServer, ctrl.Options{
		Scheme: scheme, Cache: CacheOptions(nil), Client: ClientOptions(),
		Metrics: server.Options{BindAddress: in.MetricsAddress},
	})
	if err != nil {
		return err
	}
	if in.LeaderNamespace == "" {
		err = setUpProcess(mgr)
	} else {
		err = addElector(mgr, in.LeaderNamespace, setUpProcess)
	}
	if err != nil {
		return err
	}
	return mgr.Start(ctx)
}

func setUpProcess(mgr ctrl.Manager) error {
	reconciler := &Reconciler{
		Client: mgr.GetClient(), Live: mgr.GetAPIReader(), Members: NewHTTPMembers(), Contacts: NewHTTPContacts(),
		Events: mgr.GetEventRecorder(operatorAccount), DefaultImage: fixture.Image,
	}
	if err := reconciler.SetupWithManager(mgr, Options{}); err != nil {
		return err
	}
	return RegisterMetrics(mgr)
}

// addElector makes a manager campaign for the Lease in a namespace, and call setup for each term.
func addElector(mgr ctrl.Manager, namespace string, setup func(ctrl.Manager) error) error {
	elector, err := lease.NewElector(mgr, namespace, lease.Controllers{Setup: setup})
	if err != nil {
		return err
	}
	return mgr.Add(elector)
}

// answerNames answers one question for the address of a name, as DNS over a stream
// does: it repeats the question and adds the address.
func answerNames(conn net.Conn) {
	defer conn.Close()
	length := make([]byte, 2)
	if _, err := io.ReadFull(conn, length); err != nil {
		return
	}
	message := make([]byte, int(length[0])<<8|int(length[1]))
	if _, err := io.ReadFull(conn, message); err != nil || len(message) < 12 {
		return
	}
	question := 12 + bytes.IndexByte(message[12:], 0) + 5 // the name, its type and its class
	reply := append([]byte{message[0], message[1], 0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, message[12:question]...)
	if message[question-3] == 1 { // an IPv4 address
		reply[7] = 1
		reply = append(append(reply, 0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4), membersAddress...)
	}
	_, _ = conn.Write(append([]byte{byte(len(reply) >> 8), byte(len(reply))}, reply...))
}

// process is a running operator.
type process struct {
	command *exec.Cmd
	metrics string
	ended   bool
}

// startProcess starts an operator, which competes for a lease in a namespace or,
// with none, acts at once.
func (e *environment) startProcess(t *testing.T, leaderNamespace string) *process {
	t.Helper()
	address := harness.Address(t)
	input, err := json.Marshal(operatorInput{
		Host: e.env.Config.Host, Account: operatorAccount,
		CAData: e.env.Config.CAData, CertData: e.env.Config.CertData, KeyData: e.env.Config.KeyData,
		MetricsAddress: address, LeaderNamespace: leaderNamespace,
	})
	if err != nil {
		t.Fatal(err)
	}
	p := &process{command: exec.CommandContext(t.Context(), os.Args[0]), metrics: "http://" + address + "/metrics"}
	p.command.Env = append(os.Environ(), operatorVariable+"=1", "GOGC=25") // as the chart sets it
	p.command.Stdin = bytes.NewReader(input)
	output := &bytes.Buffer{}
	p.command.Stdout, p.command.Stderr = output, output
	if err := p.command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		p.kill()
		if t.Failed() {
			t.Logf("the operator said at last:\n%s", output.String()[max(0, output.Len()-4000):])
		}
	})
	return p
}

// kill ends an operator without a chance to give its lease back.
func (p *process) kill() {
	if !p.ended {
		p.ended = true
		_ = p.command.Process.Kill()
		_ = p.command.Wait()
	}
}

// families are the operator's metrics; none while it doesn't answer yet.
func (p *process) families(t *testing.T) map[string]*dto.MetricFamily {
	t.Helper()
	reply, err := http.Get(p.metrics)
	if err != nil {
		return nil
	}
	defer reply.Body.Close()
	parser := expfmt.NewTextParser(promnames.UTF8Validation)
	families, err := parser.TextToMetricFamilies(reply.Body)
	if err != nil {
		t.Fatalf("the operator's metrics: %v", err)
	}
	return families
}

// sum adds up the metrics of a name whose labels are as ok wants them.
func (p *process) sum(t *testing.T, name string, ok func(labels map[string]string) bool) float64 {
	t.Helper()
	var sum float64
	for _, metric := range p.families(t)[name].GetMetric() {
		labels := map[string]string{}
		for _, pair := range metric.GetLabel() {
			labels[pair.GetName()] = pair.GetValue()
		}
		if ok == nil || ok(labels) {
			sum += metric.GetCounter().GetValue() + metric.GetGauge().GetValue() +
				float64(metric.GetHistogram().GetSampleCount())
		}
	}
	return sum
}

// writes counts the requests that could change something, refused those that the
// operator had no right to.
func (p *process) writes(t *testing.T) float64 {
	t.Helper()
	return p.sum(t, "rest_client_requests_total", func(labels map[string]string) bool {
		return labels["method"] != http.MethodGet
	})
}

func (p *process) refused(t *testing.T) float64 {
	t.Helper()
	return p.sum(t, "rest_client_requests_total", func(labels map[string]string) bool { return labels["code"] == "403" })
}

// passes counts the operator's passes.
func (p *process) passes(t *testing.T) float64 {
	t.Helper()
	return p.sum(t, "controller_runtime_reconcile_total", func(labels map[string]string) bool {
		return labels["controller"] == "raftcluster"
	})
}

// slowest returns the 99th percentile of the reconcile time, as the upper bound of a histogram bucket.
func (p *process) slowest(t *testing.T) time.Duration {
	t.Helper()
	for _, metric := range p.families(t)["controller_runtime_reconcile_time_seconds"].GetMetric() {
		if metric.GetLabel()[0].GetValue() != "raftcluster" {
			continue
		}
		for _, bucket := range metric.GetHistogram().GetBucket() {
			if float64(bucket.GetCumulativeCount()) >= 0.99*float64(metric.GetHistogram().GetSampleCount()) {
				return time.Duration(bucket.GetUpperBound() * float64(time.Second))
			}
		}
	}
	t.Fatal("no pass was measured")
	return 0
}

// residentPeak is the most memory that the process has ever had, in MiB, as Linux
// counts it.
func (p *process) residentPeak(t *testing.T) int {
	t.Helper()
	file, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.command.Process.Pid))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(file)) {
		if fields := strings.Fields(line); fields[0] == "VmHWM:" {
			kib, err := strconv.Atoi(fields[1])
			if err != nil {
				t.Fatal(err)
			}
			return kib >> 10
		}
	}
	t.Fatal("no VmHWM")
	return 0
}
