package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/conclave-dev/conclave/test/harness"
)

// operatorVariable makes this test's program run the operator's main.
const operatorVariable = "CONCLAVE_TEST_OPERATOR"

func TestMain(m *testing.M) {
	if os.Getenv(operatorVariable) != "" {
		main()
		return
	}
	ctrl.SetLogger(klog.Background())
	os.Exit(m.Run())
}

// link is a TCP proxy to the API server that a test can cut.
type link struct {
	address string

	mu sync.Mutex
	// up is done while the link is cut.
	up  context.Context
	cut context.CancelFunc
}

func newLink(t *testing.T, target string) *link {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	l := &link{address: listener.Addr().String()}
	l.connect(t)
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go l.forward(conn, target)
		}
	}()
	return l
}

func (l *link) connect(t *testing.T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.up, l.cut = context.WithCancel(t.Context())
}

func (l *link) forward(conn net.Conn, target string) {
	defer conn.Close()
	l.mu.Lock()
	up := l.up
	l.mu.Unlock()
	server, err := new(net.Dialer).DialContext(up, "tcp", target)
	if err != nil {
		return
	}
	defer server.Close()
	defer context.AfterFunc(up, func() { server.Close() })()
	go func() {
		io.Copy(server, conn)
		server.Close()
	}()
	io.Copy(conn, server)
}

// replica is a process of the operator, with its own link to the API server.
type replica struct {
	t               *testing.T
	command         *exec.Cmd
	link            *link
	health, metrics string
}

// startReplica starts an operator, and waits until it is ready.
func startReplica(t *testing.T, apiServer *rest.Config) *replica {
	t.Helper()
	server, err := url.Parse(apiServer.Host)
	must(t, err)
	r := &replica{t: t, link: newLink(t, server.Host), health: harness.Address(t), metrics: harness.Address(t)}
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	must(t, clientcmd.WriteToFile(clientcmdapi.Config{
		Clusters: map[string]*clientcmdapi.Cluster{
			"test": {Server: "https://" + r.link.address, CertificateAuthorityData: apiServer.CAData},
		},
		AuthInfos: map[string]*clientcmdapi.AuthInfo{
			"test": {ClientCertificateData: apiServer.CertData, ClientKeyData: apiServer.KeyData},
		},
		Contexts:       map[string]*clientcmdapi.Context{"test": {Cluster: "test", AuthInfo: "test"}},
		CurrentContext: "test",
	}, kubeconfig))
	r.command = exec.CommandContext(t.Context(), os.Args[0], "--node-image=example.test/conclave:1", "--log-format=text",
		"--leader-elect-namespace=default", "--health-address="+r.health, "--metrics-address="+r.metrics)
	r.command.Env = []string{operatorVariable + "=1", "KUBECONFIG=" + kubeconfig}
	output := new(strings.Builder)
	r.command.Stderr = output
	must(t, r.command.Start())
	t.Cleanup(func() {
		r.command.Wait()
		if t.Failed() {
			t.Logf("the operator's log ends with:\n%s", output.String()[max(0, output.Len()-6000):])
		}
	})
	harness.AwaitWithin(t, "a ready operator", waitTimeout, r.probe)
	return r
}

var probeClient = &http.Client{Timeout: waitTimeout, Transport: &http.Transport{DisableKeepAlives: true}}

func get(address, path string) (string, error) {
	response, err := probeClient.Get("http://" + address + path)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("GET %s: got %d, want 200", path, response.StatusCode)
	}
	return string(body), err
}

// probe returns an error unless both probes and the metrics respond.
func (r *replica) probe() error {
	for path, address := range map[string]string{"/healthz": r.health, "/readyz": r.health, "/metrics": r.metrics} {
		if _, err := get(address, path); err != nil {
			return err
		}
	}
	return nil
}

// samples returns the lines of the metrics that start with prefix. It fails the test if a probe fails.
func (r *replica) samples(prefix string) (lines []string) {
	r.t.Helper()
	must(r.t, r.probe())
	text, err := get(r.metrics, "/metrics")
	must(r.t, err)
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, prefix) {
			lines = append(lines, line)
		}
	}
	return lines
}

// awaitRole waits until the replica's metrics are those of the leader, or those of a standby.
func (r *replica) awaitRole(leads bool) {
	r.t.Helper()
	began := time.Now()
	harness.AwaitWithin(r.t, fmt.Sprint("the metrics of a replica that leads: ", leads), waitTimeout, func() error {
		for _, prefix := range []string{
			`leader_election_master_status{name="conclave-operator"} 1`,
			"conclave_raftcluster_condition{", "conclave_config_synced{", "workqueue_depth{",
		} {
			if lines := r.samples(prefix); (len(lines) > 0) != leads {
				return fmt.Errorf("got %q for %s", lines, prefix)
			}
		}
		return nil
	})
	r.t.Logf("leads: %v, after %v", leads, time.Since(began).Round(100*time.Millisecond))
}
