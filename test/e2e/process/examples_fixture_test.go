//go:build linux

package process

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
	"github.com/conclave-dev/conclave/internal/trust/pki"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness"
)

// exampleTimeout limits each wait of a scene. A new leader needs 45 s to know all readers.
const exampleTimeout = 3 * time.Minute

// exampleFixture gives the examples what a pod has: an endpoint, a token file and a CA file. Its channel
// "live" has the layers base/ and prod/, and starts with the pool size 1.
type exampleFixture struct {
	*cluster
	t        *testing.T
	programs []exampleProgram
	admin    *client.Client
	issuer   *identitytest.Issuer
	endpoint string
	// volume is the directory with the files token, ca.crt and database.
	volume string
	// allCAs verifies every member. Each member has its own CA.
	allCAs string
	// env overrides the variables of the pods that start next.
	env []string
	// silence is the silence and the accept timeout of the next policy. A pod may need the default to restart.
	silence time.Duration
	pods    []*node
}

func newExampleFixture(t *testing.T, members int, programs []exampleProgram) *exampleFixture {
	// Long timeouts keep a busy machine from causing elections.
	c := newCluster(t, members, append(tokenFile(t), "--election-timeout-min=1s", "--election-timeout-max=2s")...)
	f := &exampleFixture{cluster: c, t: t, programs: programs, issuer: identitytest.New(t), volume: t.TempDir()}
	f.silence = exampleTimeout
	var endpoints []string
	for _, n := range f.nodes {
		f.allCAs += f.enableHTTPS(n)
		endpoints = append(endpoints, "http://"+n.http)
	}
	f.project("ca.crt", f.allCAs)
	f.project("token", f.issuer.Token("shop/reader"))
	f.project("database", "up")
	f.start()
	f.awaitReady()
	f.endpoint = endpoints[0]

	var err error
	f.admin, err = client.New(client.Options{Endpoints: endpoints, Token: adminToken})
	mustSucceed(t, err)
	t.Cleanup(f.admin.Close)
	f.write("base/app.yaml", "application/yaml", "pool-size: 100\n")
	f.setPolicy(time.Second, "1", "100%")
	f.release(1)
	return f
}

// enableHTTPS gives a member a certificate for the Service's address, and returns its new CA as PEM.
func (f *exampleFixture) enableHTTPS(n *node) string {
	from := time.Now().Add(-time.Hour)
	until := time.Now().Add(time.Hour)
	ca, err := pki.NewCA("ca-"+n.name, from, until)
	mustSucceed(f.t, err)
	pair, err := ca.Issue(pki.Request{IPs: []net.IP{net.IPv4(127, 0, 0, 1)}, NotBefore: from, NotAfter: until})
	mustSucceed(f.t, err)
	dir := f.t.TempDir()
	mustSucceed(f.t, os.WriteFile(filepath.Join(dir, pki.FileCertificate), pair.Certificate, 0o600))
	mustSucceed(f.t, os.WriteFile(filepath.Join(dir, pki.FileKey), pair.Key, 0o600))
	n.args = append(n.args, "--https", httpsOf(n), "--client-tls", dir, "--identity-file", f.issuer.File)
	return string(ca.Pair.Certificate)
}

// project replaces a file of the volume atomically, as the kubelet does.
func (f *exampleFixture) project(name, content string) {
	path := filepath.Join(f.volume, name)
	mustSucceed(f.t, os.WriteFile(path+".new", []byte(content), 0o600))
	mustSucceed(f.t, os.Rename(path+".new", path))
}

// startService starts a TCP proxy in place of the client Service, and makes its HTTPS port the endpoint. Scenes that
// need neither failover nor TLS omit it, because a cold JVM's handshake is slow on a busy machine.
func (f *exampleFixture) startService() {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	mustSucceed(f.t, err)
	f.t.Cleanup(func() { listener.Close() })
	f.endpoint = "https://" + listener.Addr().String()
	go func() {
		for {
			reader, err := listener.Accept()
			if err != nil {
				return
			}
			go f.forward(reader)
		}
	}()
}

// forward connects a reader to the first member that runs, so a test knows which member to kill.
func (f *exampleFixture) forward(reader net.Conn) {
	defer reader.Close()
	for _, n := range f.nodes {
		member, err := net.Dial("tcp", httpsOf(n))
		if err != nil {
			continue
		}
		go func() {
			io.Copy(member, reader)
			member.Close()
		}()
		io.Copy(reader, member)
		return
	}
}

func (f *exampleFixture) await(what string, done func() error) {
	f.t.Helper()
	harness.AwaitWithin(f.t, what, exampleTimeout, done)
}

func (f *exampleFixture) write(key, mediaType, value string) {
	f.t.Helper()
	header := map[string]string{"Content-Type": mediaType}
	write := apiCall{token: adminToken, line: "PUT /v1/kv/pay/" + key, body: value, header: header}
	if response := f.awaitCall(write); !response.served() {
		f.t.Fatalf("%s: %v", write.line, response)
	}
}

func (f *exampleFixture) setPolicy(bake time.Duration, steps ...string) {
	f.t.Helper()
	policy := client.ChannelPolicy{
		Layers:        []string{"base/", "prod/"},
		Steps:         steps,
		BakeMillis:    new(bake.Milliseconds()),
		SilenceMillis: new(f.silence.Milliseconds()),
		TimeoutMillis: new(f.silence.Milliseconds()),
	}
	f.await("SetChannel", func() error {
		_, err := f.admin.SetChannel(f.t.Context(), "pay", "live", policy, client.ChannelWriteOptions{})
		return err
	})
}

// startRollout writes a pool size to prod/, and starts its rollout.
func (f *exampleFixture) startRollout(size int, options client.StartOptions) {
	f.t.Helper()
	f.write("prod/app.yaml", "application/yaml", fmt.Sprintf("pool-size: %d\n", size))
	f.await("StartRollout", func() error {
		_, err := f.admin.StartRollout(client.WithForce(f.t.Context()), "pay", "live", options) // A size may return.
		return err
	})
}

// release makes a pool size the stable one, without steps.
func (f *exampleFixture) release(size int) {
	f.t.Helper()
	f.startRollout(size, client.StartOptions{Now: true})
}

// awaitRollout waits until the rollout has ended, and checks how it did.
func (f *exampleFixture) awaitRollout(state client.RolloutState, reason string) {
	f.t.Helper()
	var rollout *client.Rollout
	f.await("the rollout ends", func() error {
		channel, err := f.admin.Channel(f.t.Context(), "pay", "live", client.ChannelOptions{})
		if err != nil {
			return err
		}
		rollout = channel.Rollout
		if rollout.State == client.RolloutRunning {
			return fmt.Errorf("its progress is %+v", rollout.Progress)
		}
		return nil
	})
	if rollout.State != state || !strings.Contains(rollout.Reason, reason) {
		f.t.Fatalf("the rollout is %s (%s), want %s (%s)", rollout.State, rollout.Reason, state, reason)
	}
}

// startPods starts one more process of each program, and returns the new ones.
func (f *exampleFixture) startPods() []*node {
	var started []*node
	for _, program := range f.programs {
		host := harness.RandomLoopback()
		pod := &node{
			t: f.t, name: fmt.Sprint(program.language, "-", len(f.pods)), http: harness.AddressOn(f.t, host),
			program: program.command[0], args: program.command[1:], log: filepath.Join(f.t.TempDir(), "log"),
		}
		pod.env = slices.Concat([]string{
			"POD_NAME=" + pod.name,
			"HOST=" + host,
			"PORT=" + strings.TrimPrefix(pod.http, host+":"),
			"CONCLAVE_ENDPOINT=" + f.endpoint,
			"CONCLAVE_CLIENT_TOKEN_FILE=" + filepath.Join(f.volume, "token"),
			"CONCLAVE_CA=" + filepath.Join(f.volume, "ca.crt"),
			"DATABASE=" + filepath.Join(f.volume, "database"),
			"PYTHONDONTWRITEBYTECODE=1",
		}, f.env)
		pod.start()
		f.t.Cleanup(func() {
			pod.discard()
			if f.t.Failed() {
				f.t.Log(pod.logTail())
			}
		})
		f.pods = append(f.pods, pod)
		started = append(started, pod)
	}
	return started
}

// awaitResponse waits until each pod responds to a path with a status and a line of text.
func (f *exampleFixture) awaitResponse(pods []*node, path string, status int, text string) {
	f.t.Helper()
	for _, pod := range pods {
		f.await(pod.name+": GET "+path, func() error {
			mustSucceed(f.t, pod.alive())
			gotStatus, got, err := get("http://" + pod.http + path)
			if err == nil && (gotStatus != status || got != text+"\n") {
				return fmt.Errorf("got %d %q, want %d %q", gotStatus, got, status, text)
			}
			return err
		})
	}
}

// awaitServing waits until the pods are ready, and serve a pool size.
func (f *exampleFixture) awaitServing(pods []*node, size int) {
	f.t.Helper()
	f.awaitResponse(pods, "/", http.StatusOK, fmt.Sprint("pool size is ", size))
	f.awaitResponse(pods, "/readyz", http.StatusOK, "ok")
}

func (f *exampleFixture) awaitUnready(pods []*node) {
	f.t.Helper()
	f.awaitResponse(pods, "/readyz", http.StatusServiceUnavailable, "no configuration yet")
}

// awaitAccepted waits until all pods serve a pool size, and the leader knows that.
func (f *exampleFixture) awaitAccepted(size int) {
	f.t.Helper()
	f.awaitServing(f.pods, size)
	f.awaitState(f.pods, client.ReaderAccepted)
}

// checkDelivery checks that a change reaches all pods, and that their reports reach the leader.
func (f *exampleFixture) checkDelivery(size int) {
	f.t.Helper()
	f.release(size)
	f.awaitAccepted(size)
}

// awaitState waits until the leader lists the pods in one state.
func (f *exampleFixture) awaitState(pods []*node, state client.ReaderState) {
	f.t.Helper()
	for _, pod := range pods {
		f.awaitListed(pod, string(state), func(r client.Reader) bool { return r.State == state })
	}
}

// awaitListed waits until the leader's entry for a pod has a property, which want describes.
func (f *exampleFixture) awaitListed(pod *node, want string, matches func(client.Reader) bool) {
	f.t.Helper()
	f.await(pod.name+"'s report", func() error {
		page, err := f.admin.Readers(f.t.Context(), "pay", client.ReadersOptions{Channel: "live"})
		if err != nil {
			return err
		}
		i := slices.IndexFunc(page.Readers, func(r client.Reader) bool { return r.Name == pod.name })
		if i < 0 {
			return errors.New("it isn't listed")
		}
		if !matches(page.Readers[i]) {
			return fmt.Errorf("got %+v, want %s", page.Readers[i], want)
		}
		return nil
	})
}

// awaitLogged waits until each pod has logged a text at least so many times.
func (f *exampleFixture) awaitLogged(pods []*node, text string, times int) {
	f.t.Helper()
	for _, pod := range pods {
		f.await(pod.name+"'s log", func() error {
			mustSucceed(f.t, pod.alive())
			if got := countLogged(pod, text); got < times {
				return fmt.Errorf("it has %q %d times, want at least %d", text, got, times)
			}
			return nil
		})
	}
}

// checkLogged checks that each pod has logged a text exactly so many times.
func (f *exampleFixture) checkLogged(pods []*node, text string, want int) {
	f.t.Helper()
	for _, pod := range pods {
		if got := countLogged(pod, text); got != want {
			f.t.Errorf("%s logged %q %d times, want %d", pod.name, text, got, want)
		}
	}
}

func countLogged(pod *node, text string) int { return strings.Count(pod.logSince(0), text) }

// awaitExit is like pod.wait, but gives a JVM on a busy machine more time.
func (f *exampleFixture) awaitExit(pod *node) error {
	f.t.Helper()
	select {
	case <-pod.process().Exited():
	case <-time.After(exampleTimeout):
		f.t.Fatalf("%s has not ended within %v", pod.name, exampleTimeout)
	}
	return pod.wait()
}

// stopPods sends SIGTERM, and checks that the pods report that they leave, and end cleanly.
func (f *exampleFixture) stopPods(pods []*node) {
	f.t.Helper()
	for _, pod := range pods {
		pod.signal(syscall.SIGTERM)
		// A JVM exits with 128 + SIGTERM after its shutdown hooks.
		if err := f.awaitExit(pod); err != nil && err.Error() != "exit status 143" {
			f.t.Errorf("%s ended with %v, want status 0 or 143", pod.name, err)
		}
	}
	f.awaitState(pods, client.ReaderLeaving)
}
