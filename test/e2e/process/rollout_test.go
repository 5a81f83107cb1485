//go:build linux

package process

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestRolloutsProtectAFleet(t *testing.T) {
	runInParallel(t)
	f := startFleet(t, 20)
	f.rollOutGood("good", func() {})
	f.crashAtOnce()
	f.rollOutBad("the leader and the command line are killed", func(command *node) (repair func()) {
		command.kill()
		return f.killLeader()
	})
	if !tier.Full() {
		return
	}
	for i := range 5 {
		f.rollOutBad(fmt.Sprint("no fault, round ", i+1), func(*node) func() { return func() {} })
	}
	f.rollOutBad("the command line is killed", func(command *node) func() { command.kill(); return func() {} })
	f.rollOutBad("the leader is killed", func(*node) func() { return f.killLeader() })
	f.rollOutBad("the quorum is lost", func(*node) func() { return f.loseQuorum() })
	f.freezeFirst()
	f.rollOutGood("good-again", func() { f.killLeader()() })
}

// rollOutGood checks that every program restarts once, with the value.
func (f *fleet) rollOutGood(value string, fault func()) {
	command := f.startRollout(value, time.Second)
	f.awaitFirst(value)
	fault()
	f.awaitEnd(client.RolloutCompleted, "every step passed")
	mustSucceed(f.t, command.wait())
	for i := range f.want {
		f.want[i] += value + "\n"
	}
	f.stable = value
	f.awaitRuns()
	f.await("every agent saves the value", func() error {
		for _, a := range f.agents {
			if copied := a.copied(); !strings.Contains(copied, value) {
				return fmt.Errorf("%s has the copy %q", a.name, copied)
			}
		}
		return nil
	})
	f.t.Logf("EVIDENCE rollout of a good value: each of %d agents restarted once", len(f.agents))
}

// crashAtOnce rolls out a value that crashes the program at its start, with a short bake.
func (f *fleet) crashAtOnce() {
	const value = "bad-at-once"
	f.allowCrash(value)
	command := f.startRollout(value, time.Second)
	f.want[f.awaitFirst(value)] += value + "\n" + f.stable + "\n"
	f.awaitEnd(client.RolloutWithdrawn, "rejected the candidate (crash)")
	agentProcess{command}.expectExit(8)
	f.awaitRuns()
}

// rollOutBad lets the first program crash after a fault has begun, and then repairs the fault.
func (f *fleet) rollOutBad(name string, fault func(command *node) (repair func())) {
	f.rounds++
	value := fmt.Sprint("bad-", f.rounds)
	command := f.startRollout(value, time.Hour)
	first := f.awaitFirst(value)
	f.want[first] += value + "\n" + f.stable + "\n"
	repair := fault(command)
	f.allowCrash(value)
	crashed := time.Now()
	repair()
	channel := f.awaitEnd(client.RolloutWithdrawn, "reader "+f.agents[first].name+" rejected the candidate (crash)")
	if command.process() != nil {
		agentProcess{command}.expectExit(8)
	}
	f.awaitRuns()
	f.t.Logf("EVIDENCE rollout of a crashing value, %s: 1 of %d agents ran it, once; withdrawn %v after the crash",
		name, len(f.agents), channel.Rollout.Ended.Sub(crashed).Round(10*time.Millisecond))
}

func (f *fleet) killLeader() (repair func()) {
	leader := f.awaitLeader(f.nodes)
	leader.kill()
	return func() {
		f.await("a new leader", func() error { _, err := f.leaderOf(f.without(leader.name)); return err })
		leader.start()
		f.await("the old leader is ready", f.allReady)
	}
}

// loseQuorum kills the followers. The repair waits until the crashed agent runs from its copy.
func (f *fleet) loseQuorum() (repair func()) {
	followers := f.without(f.awaitLeader(f.nodes).name)
	for _, n := range followers {
		n.kill()
	}
	return func() {
		f.awaitRuns()
		for _, n := range followers {
			n.start()
		}
		f.await("the quorum returns", f.allReady)
	}
}

// freezeFirst stops the first agent after it has accepted a good value. The bake ends
// before the agent counts as silent, so only the missing report holds the rollout back.
func (f *fleet) freezeFirst() {
	const value = "frozen"
	command := f.startRollout(value, fleetSilence/2)
	first := f.awaitFirst(value)
	f.awaitChannel("the bake", func(r *client.Rollout) bool { return r.Progress != nil && r.Progress.Accepted == 1 })
	f.agents[first].signal(syscall.SIGSTOP)
	if channel := f.awaitEnd(client.RolloutWithdrawn, "was silent"); channel.Rollout.Step != 1 {
		f.t.Errorf("the rollout reached step %d", channel.Rollout.Step)
	}
	agentProcess{command}.expectExit(8)
	f.agents[first].signal(syscall.SIGCONT)
	f.want[first] += value + "\n" + f.stable + "\n"
	f.awaitRuns()
	f.t.Log("EVIDENCE rollout with a frozen first agent: withdrawn in step 1; no other agent ran the value")
}

// A new image crashes on the stable release. It must get the candidate early (a rescue), although the first step
// chose another reader.
func TestARolloutRescuesAProgramThatNeedsIt(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	f := startFleet(t, 2)
	a := f.newAgent("--channel=live", "--reader=new-image", "--copy=DIR/copy", "--on-change=restart", "--",
		"sh", "-c", `echo "$MODE" > "$DIR/mode"; [ "$MODE" = cure ] && exec sleep 3600`)
	a.start()
	a.expectExit(1)
	f.startRollout("cure", time.Hour)
	f.want[f.awaitFirst("cure")] += "cure\n"
	f.awaitRuns()
	a.start()
	f.agents = append(f.agents, a)
	f.awaitChannel("the rescue", func(r *client.Rollout) bool {
		return r.Progress != nil && r.Progress.Rescued == 1 && r.Step == 1
	})
	a.awaitFile("mode", "cure\n")
	f.agents = f.agents[:2]
	f.awaitRuns()
}
