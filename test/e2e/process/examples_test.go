//go:build linux

package process

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// exampleScenes run against the servers of all four languages. Each scene has a cluster of its own.
var exampleScenes = []struct {
	name    string
	members int
	// perLanguage runs the scene once for each language, so that each has the canary. Otherwise all run at once.
	perLanguage bool
	run         func(*exampleFixture)
}{
	{name: "good rollout", members: 1, run: (*exampleFixture).goodRollout},
	{name: "bad rollout", members: 1, run: (*exampleFixture).badRollout, perLanguage: true},
	{name: "stopped canary", members: 1, run: (*exampleFixture).stoppedCanary, perLanguage: true},
	{name: "stop during an election", members: 1, run: (*exampleFixture).stopDuringElection},
	{name: "no HOSTNAME", members: 1, run: (*exampleFixture).noHostname, perLanguage: true},
	{name: "killed member and new CA", members: 3, run: (*exampleFixture).killedMember},
	{name: "lost quorum", members: 3, run: (*exampleFixture).lostQuorum},
	{name: "lost quorum in a rollout", members: 3, run: (*exampleFixture).lostQuorumInRollout},
	{name: "TLS with a rotated token", members: 1, run: (*exampleFixture).rotatedToken},
	{name: "late database", members: 1, run: (*exampleFixture).lateDatabase},
	{name: "fatal error in apply", members: 1, run: (*exampleFixture).fatalError},
	{name: "slow apply", members: 1, run: (*exampleFixture).slowApply},
	{name: "warnings", members: 1, run: (*exampleFixture).warnings},
	{name: "empty variables", members: 1, run: (*exampleFixture).emptyVariables},
	{name: "wrong settings", members: 1, run: (*exampleFixture).wrongSettings},
	{name: "endpoint with a path", members: 1, run: (*exampleFixture).endpointWithPath},
	{name: "caching proxy", members: 1, run: (*exampleFixture).cachingProxy},
	{name: "proxy without ETags", members: 1, run: (*exampleFixture).proxyWithoutETags},
	{name: "proxy without long polls", members: 1, run: (*exampleFixture).proxyWithoutLongPolls},
	{name: "broken proxies", members: 1, run: (*exampleFixture).brokenProxies},
	{name: "long outage", members: 1, run: (*exampleFixture).longOutage},
}

func TestExampleServers(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	servers := buildServers(t)
	for _, scene := range exampleScenes {
		play := func(name string, programs ...exampleProgram) {
			t.Run(name, func(t *testing.T) {
				runInParallel(t)
				scene.run(newExampleFixture(t, scene.members, programs))
			})
		}
		if !scene.perLanguage {
			play(scene.name, servers...)
			continue
		}
		for _, server := range servers {
			play(scene.name+" in "+server.language, server)
		}
	}
}

func (f *exampleFixture) goodRollout() {
	f.startPods()
	f.awaitAccepted(1)
	f.startRollout(2, client.StartOptions{})
	f.awaitRollout(client.RolloutCompleted, "every step passed")
	f.awaitAccepted(2)
	f.stopPods(f.pods)
	f.checkLogged(f.pods, "pool size is 2", 1)
	f.checkLogged(f.pods, "status 304", 0) // The end of each bake answered the polls with 304.
}

func (f *exampleFixture) badRollout() {
	f.startPods()
	f.startPods()
	f.awaitAccepted(1)
	f.startRollout(0, client.StartOptions{})
	f.awaitRollout(client.RolloutWithdrawn, "rejected the candidate (check)")
	f.awaitAccepted(1)
	const rejection = "pool-size must be a positive integer"
	if got := countLogged(f.pods[0], rejection) + countLogged(f.pods[1], rejection); got != 1 {
		f.t.Errorf("the bad value was rejected %d times, want 1", got)
	}
	f.checkLogged(f.pods, "pool size is 0", 0)
}

// stoppedCanary restarts the canary in its bake. Without its report that it leaves, that would count as a crash.
func (f *exampleFixture) stoppedCanary() {
	f.setPolicy(time.Hour, "1", "100%")
	f.startPods()
	f.startPods()
	f.awaitAccepted(1)
	f.startRollout(2, client.StartOptions{})
	var canary []*node
	f.await("a pod gets the candidate", func() error {
		i := slices.IndexFunc(f.pods, func(pod *node) bool { return countLogged(pod, "pool size is 2") > 0 })
		if i < 0 {
			return errors.New("no pod has logged it")
		}
		canary = f.pods[i : i+1]
		return nil
	})
	f.awaitState(canary, client.ReaderAccepted)
	f.stopPods(canary)
	time.Sleep(2 * time.Second) // The leader would excuse a start within a second of the last report.
	canary[0].start()
	f.awaitState(canary, client.ReaderAccepted)
	f.setPolicy(time.Second, "1", "100%")
	f.awaitRollout(client.RolloutCompleted, "every step passed")
	f.awaitAccepted(2)
}

// killedMember kills the member at which the pods poll. They reach the next one only if they reread the CA file.
func (f *exampleFixture) killedMember() {
	f.startService()
	const end = "-----END CERTIFICATE-----\n"
	firstCA, _, _ := strings.Cut(f.allCAs, end)
	f.project("ca.crt", firstCA+end)
	f.startPods()
	f.awaitAccepted(1)
	f.project("ca.crt", f.allCAs)
	f.nodes[0].kill()
	f.checkDelivery(2)
	f.stopPods(f.pods)
}

// loseQuorum kills all members but the first, which then has the channel's newest state.
func (f *exampleFixture) loseQuorum() {
	f.await("the first member is current", func() error {
		if response := f.call(f.nodes[0], apiCall{token: adminToken, line: "GET /v1/channels/pay/live"}); !response.served() {
			return fmt.Errorf("got %v, want status 200", response)
		}
		return nil
	})
	f.nodes[1].kill()
	f.nodes[2].kill()
}

func (f *exampleFixture) restoreQuorum() {
	f.nodes[1].start()
	f.nodes[2].start()
	f.awaitReady()
}

func (f *exampleFixture) lostQuorum() {
	f.startPods()
	f.awaitAccepted(1)
	f.loseQuorum()
	f.startPods()
	f.awaitLogged(f.pods, "read failed", 1)
	f.awaitServing(f.pods, 1)
	f.restoreQuorum()
	f.awaitLogged(f.pods, "reads work again", 1)
	f.checkDelivery(2)
	f.checkLogged(f.pods, "pool size is 1", 1)
	f.checkRecoveryLoggedOnce()
}

// checkRecoveryLoggedOnce checks that a failed read precedes each recovery. A busy machine may add outages.
func (f *exampleFixture) checkRecoveryLoggedOnce() {
	f.t.Helper()
	for _, pod := range f.pods {
		parts := strings.Split(pod.logSince(0), "reads work again")
		for i, before := range parts[:len(parts)-1] {
			if !strings.Contains(before, "read failed") {
				f.t.Errorf("%s logged recovery %d after %q, want a failed read there", pod.name, i+1, before)
			}
		}
	}
}

// lostQuorumInRollout starts pods at a member that can't know whether its candidate has been withdrawn.
func (f *exampleFixture) lostQuorumInRollout() {
	f.setPolicy(time.Hour, "100%")
	running := f.startPods()
	f.awaitAccepted(1)
	f.startRollout(2, client.StartOptions{})
	f.awaitAccepted(2)
	f.loseQuorum()
	late := f.startPods()
	f.awaitLogged(late, "may have been withdrawn", 1)
	f.awaitUnready(late)
	f.checkLogged(late, "pool size is", 0)
	f.awaitServing(running, 2)
	f.restoreQuorum()
	f.checkDelivery(3)
}

// rotatedToken replaces the token file and the signing key.
func (f *exampleFixture) rotatedToken() {
	f.startService()
	f.setAccess("/v1/access/pay", &access.Document{Mode: access.Enforced, Rules: []access.Rule{
		{Who: []string{"serviceaccount:shop/reader"}, May: []access.Right{access.Read}, Keys: []string{"base/", "prod/"}},
	}})
	f.startPods()
	f.awaitAccepted(1)

	oldRead := apiCall{token: f.issuer.Token("shop/reader"), line: "GET /v1/kv/pay/prod/app.yaml"}
	next := identitytest.New(f.t)
	f.project("token", "\ufeff"+next.Token("shop/reader")+"\r\n# written by an editor\r\n")
	mustSucceed(f.t, os.Rename(next.File, f.issuer.File))
	f.await("the member rejects the old token", func() error {
		if response := f.call(f.nodes[0], oldRead); response.status != http.StatusUnauthorized {
			return fmt.Errorf("got %v, want status 401", response)
		}
		return nil
	})
	f.checkDelivery(2)
}

func (f *exampleFixture) lateDatabase() {
	f.project("database", "down")
	f.startPods()
	f.awaitLogged(f.pods, "no database", 3)
	f.awaitUnready(f.pods)
	for _, pod := range f.pods {
		f.awaitListed(pod, "a rejection of the stable release", func(r client.Reader) bool {
			return r.State == client.ReaderRejected && r.FailsOnStable
		})
	}
	f.project("database", "up")
	f.awaitAccepted(1)
	f.checkDelivery(2)
	f.checkLogged(f.pods, "pool size is 1", 1)
}

func (f *exampleFixture) fatalError() {
	f.startPods()
	f.awaitAccepted(1)
	f.project("database", "fatal")
	f.release(2)
	f.awaitState(f.pods, client.ReaderRejected)
	f.awaitServing(f.pods, 1)
	f.project("database", "up")
	f.checkDelivery(3)
	f.checkLogged(f.pods, "rejected", 1)
}

func (f *exampleFixture) slowApply() {
	f.startPods()
	f.awaitAccepted(1)
	f.project("database", "slow")
	f.release(2)
	for _, pod := range f.pods {
		// Only a report that names the new document has a revision.
		f.awaitListed(pod, "a report during apply", func(r client.Reader) bool {
			return r.State == client.ReaderApplying && r.Revision != 0
		})
	}
	f.awaitServing(f.pods, 1)
	f.project("database", "up")
	f.awaitAccepted(2)
}

func (f *exampleFixture) warnings() {
	// Each render warns that the layers spell the name differently.
	f.write("base/app.yaml", "application/yaml", "Pool-Size: 100\n")
	f.release(2)
	f.project("database", "down")
	f.startPods()
	f.awaitLogged(f.pods, "no database", 2)
	f.project("database", "up")
	f.awaitAccepted(2)
	f.checkDelivery(3)
	f.checkLogged(f.pods, "spells this field differently", 1)
}

// emptyVariables has the variables of a chart without TLS.
func (f *exampleFixture) emptyVariables() {
	f.env = []string{"CONCLAVE_CA=", "CONCLAVE_CLIENT_TOKEN_FILE="}
	f.startPods()
	f.awaitAccepted(1)
}

// noHostname has the variables of a systemd service.
func (f *exampleFixture) noHostname() {
	host, err := os.Hostname()
	mustSucceed(f.t, err)
	f.env = []string{"POD_NAME=", "HOSTNAME="}
	f.startPods()[0].name = host
	f.awaitAccepted(1)
}

// stopDuringElection fails each pod's last report as often as the Go server's client tries one call.
func (f *exampleFixture) stopDuringElection() {
	var failuresLeft atomic.Int64
	f.startProxy("http", func(w http.ResponseWriter, r *http.Request, member http.Handler) {
		isLeaving := strings.Contains(r.Header.Get("Conclave-Reader"), "leaving")
		if isLeaving && failuresLeft.Load() > 0 {
			failuresLeft.Add(-1)
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		member.ServeHTTP(w, r)
	})
	f.startPods()
	f.awaitAccepted(1)
	for _, pod := range f.pods {
		failuresLeft.Store(3)
		f.stopPods([]*node{pod})
	}
}

func (f *exampleFixture) wrongSettings() {
	for setting, remedy := range map[string]string{
		"CONCLAVE_ENDPOINT=" + f.nodes[0].http:    "such as http://",
		"CONCLAVE_ENDPOINT=" + f.endpoint + "/v1": "/v1",
		"CONCLAVE_ENDPOINT=http://a/,http://b":    "takes one URL",
		"POD_NAME=a; state=accepted":              "1 to 253 letters",
	} {
		f.env = []string{setting}
		for _, pod := range f.startPods() {
			want := remedy
			if strings.HasPrefix(pod.name, "go-") && strings.Contains(setting, ",") {
				want = "want scheme, host and port" // The Go client checks the URL itself.
			}
			if err := f.awaitExit(pod); err == nil || countLogged(pod, want) == 0 {
				f.t.Errorf("with %s, %s ended with %v, want a failure that says %q", setting, pod.name, err, want)
			}
		}
	}

	f.env = nil
	f.project("token", "Bearer top-secret")
	pods := f.startPods()
	for _, pod := range pods {
		f.await(pod.name+" explains the token file", func() error {
			if got := pod.logSince(0); !strings.Contains(got, "without spaces") {
				return fmt.Errorf("got %q, want the remedy", got)
			}
			return nil
		})
	}
	f.checkLogged(pods, "top-secret", 0)
}
