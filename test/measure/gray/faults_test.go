//go:build linux

package main

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// The tests show that readers recover while the fault lasts. The benchmark measures how soon.
const (
	testFaultDuration = 40 * time.Second
	recoveryLimit     = 30 * time.Second
)

func TestMain(m *testing.M) {
	if os.Getenv(trialVariable) != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

func TestFaultPartialPartition(t *testing.T) {
	tier.Long(t)
	r := runTestTrial(t, trial{scenario: scenario{"partial", followerRole}})
	checkReadersRecover(t, r)
	checkReadsForwarded(t, r)
}

func TestFaultFullDisk(t *testing.T) {
	tier.Long(t)
	tier.Program(t, "mkfs.ext4", "Debian: e2fsprogs")
	if _, err := os.Stat("/dev/loop-control"); err != nil {
		tier.Missing(t, "needs loop devices: %v", err)
	}
	r := runTestTrial(t, trial{scenario: scenario{"disk-full", followerRole}})
	checkReadersRecover(t, r)
	checkReadsForwarded(t, r)
}

// A member that hears no peer stays ready, so only the operator can take it out of the Service.
func TestFaultCutOffLeader(t *testing.T) {
	tier.Long(t)
	r := runTestTrial(t, trial{scenario: scenario{"cut", leaderRole}, Operator: true})
	checkReadersRecover(t, r)
}

func TestFaultLostQuorum(t *testing.T) {
	tier.Long(t)
	r := runTestTrial(t, trial{scenario: scenario{noQuorum, followerRole}, Operator: true})
	if slices.Contains(r.OutsideAtHeal, r.Victim) {
		t.Errorf("members outside the Service = %v, want the survivor %s inside", r.OutsideAtHeal, r.Victim)
	}
	checkFailuresEnd(t, r, localReader, staleIfErrorReader)
	if got := readerOf(t, r, plainReader).failedPercent(); got < 50 {
		t.Errorf("%.0f %% of default reads failed without a quorum, want most of them", got)
	}
}

// runTestTrial runs a trial on the work tree. The history must be linearizable, and all members must return.
func runTestTrial(t *testing.T, planned trial) *result {
	t.Helper()
	requireNamespaces(t)
	harness.Program(t, "conclave") // The trial finds it beside the node.
	planned.Program = harness.Program(t, "node")
	planned.System = conclaveName
	planned.Duration = testFaultDuration
	planned.Dir = t.ArtifactDir()
	t.Parallel()
	r, err := runTrial(t.Context(), planned)
	if err != nil {
		t.Fatal(err)
	}
	t.Log(r.details())
	if err := r.check(); err != nil {
		t.Error(err)
	}
	return r
}

func requireNamespaces(t *testing.T) {
	t.Helper()
	tier.Program(t, "ip", "Debian: iproute2")
	tier.Program(t, "nft", "Debian: nftables")
	if err := execute("unshare", "--net", "--mount", "true"); err != nil {
		tier.Missing(t, "needs root, for network and mount namespaces: %v", err)
	}
}

func readerOf(t *testing.T, r *result, name string) readerStats {
	t.Helper()
	stats, _ := r.reader(name)
	if stats.Requests == 0 {
		t.Fatalf("%s: got no request during the fault, want some", name)
	}
	return stats
}

func checkReadersRecover(t *testing.T, r *result) {
	t.Helper()
	if !slices.Contains(r.OutsideAtHeal, r.Victim) {
		t.Errorf("members outside the Service = %v, want the victim %s among them", r.OutsideAtHeal, r.Victim)
	}
	checkFailuresEnd(t, r, plainReader, keepAliveReader, goGetReader, writerName)
	for _, name := range []string{watchReader, longPollReader, goCacheReader, agentReader, adapterReader} {
		if got := readerOf(t, r, name).MaxAge; got > recoveryLimit {
			t.Errorf("%s: held an old value for %v, want at most %v", name, got, recoveryLimit)
		}
	}
}

func checkFailuresEnd(t *testing.T, r *result, readers ...string) {
	t.Helper()
	for _, name := range readers {
		if got := readerOf(t, r, name).LastFailure; got > recoveryLimit {
			t.Errorf("%s: got a failure %v into the fault, want none after %v", name, got, recoveryLimit)
		}
	}
}

func checkReadsForwarded(t *testing.T, r *result) {
	t.Helper()
	if r.History.Forwarded == 0 {
		t.Errorf("got no forwarded read among the history's %d reads, want some", r.History.Reads)
	}
}
