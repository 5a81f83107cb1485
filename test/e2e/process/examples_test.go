//go:build linux

package process

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/identity/identitytest"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/tier"
)

const examplesDir = "../../../examples/"

func TestExamplePython(t *testing.T) {
	tier.Long(t)
	checkExample(t, harness.ExternalProgram(t, "Debian: python3", "python3", "--version"), examplesDir+"reader.py")
}

func TestExampleNodeJS(t *testing.T) {
	tier.Long(t)
	checkExample(t, harness.ExternalProgram(t, "Debian: nodejs", "node", "--eval", "0"), examplesDir+"reader.mjs")
}

func TestExampleJava(t *testing.T) {
	tier.Long(t)
	// Running a source file needs the compiler, which a JRE lacks.
	java := harness.ExternalProgram(t, "Debian: default-jdk-headless", "java", "--describe-module", "jdk.compiler")
	checkExample(t, java, examplesDir+"ConfigReader.java")
}

func TestExampleGo(t *testing.T) {
	tier.Long(t)
	program := filepath.Join(t.TempDir(), "reader")
	build := exec.Command("go", "build", "-buildvcs=false", "-o", program, examplesDir+"go")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", build, err, out)
	}
	checkExample(t, program)
}

// checkExample runs processes of one example through rollouts and faults, and never restarts them.
func checkExample(t *testing.T, command ...string) {
	runInParallel(t)
	f := newExampleFixture(t, command)
	f.rollOut("1", client.StartOptions{}, client.RolloutCompleted)
	f.startReader()
	f.startReader()
	f.awaitApplied("1")

	f.checkGoodRollout("2")
	f.checkBadRollout()
	f.rotateToken()
	f.checkDelivery("3")

	// The readers poll at the first member. They reach the next one only if they reread the CA file.
	f.project("ca.crt", f.allCAs)
	f.nodes[0].kill()
	f.checkDelivery("4")

	f.checkLostQuorum("4")
	f.checkDelivery("5")
	f.checkShutdown()
}

func (f *exampleFixture) checkGoodRollout(size string) {
	rollout := f.rollOut(size, client.StartOptions{}, client.RolloutCompleted)
	if want := "every step passed"; !strings.Contains(rollout.Reason, want) {
		f.t.Errorf("the rollout completed with %q, want %q", rollout.Reason, want)
	}
	f.awaitApplied(size)
	if got := f.countOutput("pool size is " + size); got != len(f.readers) {
		f.t.Errorf("%d readers applied the change %d times, want once each", len(f.readers), got)
	}
	// The end of each bake answered the polls with 304.
	if got := f.countOutput("status 304"); got != 0 {
		f.t.Errorf("the readers took 304 for a failure %d times, want 0", got)
	}
}

func (f *exampleFixture) checkBadRollout() {
	rollout := f.rollOut("0", client.StartOptions{}, client.RolloutWithdrawn)
	if want := "rejected the candidate (check)"; !strings.Contains(rollout.Reason, want) {
		f.t.Errorf("the rollout was withdrawn with %q, want %q", rollout.Reason, want)
	}
	f.awaitState(client.ReaderAccepted)
	if got := f.countOutput("pool-size must be a positive integer"); got != 1 {
		f.t.Errorf("the bad value was rejected %d times, want 1", got)
	}
	if got := f.countOutput("pool size is 0"); got != 0 {
		f.t.Errorf("the bad value was applied %d times, want 0", got)
	}
}

// rotateToken replaces the token file and the signing key, and waits until no member accepts the old key.
func (f *exampleFixture) rotateToken() {
	oldRead := apiCall{token: f.issuer.Token("shop/reader"), line: "GET /v1/kv/pay/app/pool-size"}
	next := identitytest.New(f.t)
	f.project("token", next.Token("shop/reader")+"\n")
	mustSucceed(f.t, os.Rename(next.File, f.issuer.File))
	for _, n := range f.nodes {
		await(f.t, "member "+n.name+" rejects the old token", func() error {
			if response := f.call(n, oldRead); response.status != http.StatusUnauthorized {
				return fmt.Errorf("got %v, want status 401", response)
			}
			return nil
		})
	}
}

// checkDelivery checks that a change reaches all readers, and that their reports reach the leader.
func (f *exampleFixture) checkDelivery(size string) {
	f.t.Helper()
	f.rollOut(size, client.StartOptions{Now: true}, client.RolloutCompleted)
	f.awaitApplied(size)
}

// checkLostQuorum kills the second member too, starts a reader, and then restores the quorum.
func (f *exampleFixture) checkLostQuorum(stableSize string) {
	// A linearizable read shows that the last member has the stable release, and knows its staleness.
	read := apiCall{token: adminToken, line: "GET /v1/channels/pay/live"}
	harness.Until(f.t, "the last member is current", func() bool { return f.call(f.nodes[2], read).served() })
	offsets := map[*node]int64{}
	for _, reader := range f.readers {
		offsets[reader] = reader.logSize()
	}
	f.nodes[1].kill()
	late := f.startReader()
	f.awaitOutput(late, 0, "pool size is "+stableSize+"\n")
	offsets[late] = late.logSize()
	for reader, offset := range offsets {
		f.awaitOutput(reader, offset, "read failed")
	}
	if got := f.countOutput("pool size is " + stableSize); got != len(f.readers) {
		f.t.Errorf("%d readers applied the stable release %d times, want once each", len(f.readers), got)
	}
	f.nodes[0].start()
	f.nodes[1].start()
	f.awaitReady()
}

func (f *exampleFixture) checkShutdown() {
	for _, reader := range f.readers {
		reader.signal(syscall.SIGTERM)
	}
	f.awaitState(client.ReaderLeaving)
	for _, reader := range f.readers {
		// A JVM exits with 128 + SIGTERM after its shutdown hooks.
		if err := reader.wait(); err != nil && err.Error() != "exit status 143" {
			f.t.Errorf("%s ended with %v, want status 0 or 143", reader.name, err)
		}
	}
}
