//go:build linux

package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

// fleetSilence caps the agents' polls at 4 s.
const fleetSilence = 10 * time.Second

// fleetProgram records each start. With a bad value, it crashes once the test allows it.
const fleetProgram = `echo "$MODE" >> "$DIR/runs"
case $MODE in bad*) until [ -e "$1/$MODE" ]; do sleep 0.02; done; exit 3;; esac
exec sleep 3600`

// A fleet is a cluster with agents on the channel "live". It restarts those that exit.
type fleet struct {
	*cluster
	store  *client.Client
	agents []agentProcess
	// want is each program's expected record of starts, and stable the stable value.
	want    []string
	stable  string
	crashes string
	rounds  int
	// last is the previous rollout's ID.
	last uint64
}

func startFleet(t *testing.T, size int) *fleet {
	f := &fleet{cluster: startCluster(t, 3), stable: "first", crashes: t.TempDir()}
	var endpoints []string
	for _, n := range f.nodes {
		endpoints = append(endpoints, "http://"+n.http)
	}
	var err error
	f.store, err = client.New(client.Options{Endpoints: endpoints})
	mustSucceed(t, err)
	t.Cleanup(f.store.Close)
	command := f.startRollout(f.stable, 0)
	f.awaitEnd(client.RolloutCompleted, "first release")
	mustSucceed(t, command.wait())
	for i := range size {
		name := fmt.Sprint("pod-", i)
		a := f.newAgent("--channel=live", "--reader="+name, "--copy=DIR/copy", "--on-change=restart", "--", "sh",
			"-c", fleetProgram, "sh", f.crashes)
		a.name = name
		a.setWait("3s")
		// Spread the agents over the members.
		at := slices.Index(a.args, endpointFlag(f.nodes))
		a.args[at] = endpointFlag(slices.Concat(f.nodes[i%3:], f.nodes[:i%3]))
		a.start()
		f.agents, f.want = append(f.agents, a), append(f.want, f.stable+"\n")
	}
	f.awaitRuns()
	f.await("every agent reports", func() error {
		page, err := f.store.Readers(t.Context(), namespace, client.ReadersOptions{Channel: "live"})
		if err == nil && page.Counts[client.ReaderAccepted] != size {
			err = fmt.Errorf("counts %v", page.Counts)
		}
		return err
	})
	return f
}

// await waits for a condition, and meanwhile restarts agents as a kubelet would.
func (f *fleet) await(what string, done func() error) {
	f.t.Helper()
	await(f.t, what, func() error {
		for _, a := range f.agents {
			if a.process().HasExited() {
				_ = a.wait()
				a.start()
			}
		}
		err := done()
		if err != nil {
			time.Sleep(50 * time.Millisecond)
		}
		return err
	})
}

// startRollout writes a value, and returns the running "conclave rollout start".
func (f *fleet) startRollout(value string, bake time.Duration) *node {
	f.t.Helper()
	f.setKey("app/mode", value)
	f.await("set the channel", func() error {
		_, err := f.store.SetChannel(f.t.Context(), namespace, "live", client.ChannelPolicy{
			Prefix: "app/", Steps: []string{"1", "50%", "100%"}, BakeMillis: new(bake.Milliseconds()),
			SilenceMillis: new(fleetSilence.Milliseconds()),
		}, client.ChannelWriteOptions{})
		return err
	})
	program, err := cliBinary()
	mustSucceed(f.t, err)
	command := &node{t: f.t, name: "rollout start", program: program, log: filepath.Join(f.t.TempDir(), "log")}
	command.args = []string{"rollout", "start", namespace, "live", endpointFlag(f.nodes)}
	command.start()
	f.t.Cleanup(func() {
		if command.discard(); f.t.Failed() {
			f.t.Logf("rollout of %s:\n%s", value, command.logTail())
		}
	})
	return command
}

func (f *fleet) allowCrash(value string) {
	mustSucceed(f.t, os.WriteFile(filepath.Join(f.crashes, value), nil, 0o600))
}

// awaitChannel waits until the newest rollout, which must be a new one, meets a condition.
func (f *fleet) awaitChannel(what string, met func(*client.Rollout) bool) (channel *client.Channel) {
	f.t.Helper()
	f.await(what, func() (err error) {
		ctx, cancel := context.WithTimeout(f.t.Context(), time.Second)
		defer cancel()
		if channel, err = f.store.Channel(ctx, namespace, "live", client.ChannelOptions{}); err != nil {
			return err
		}
		if r := channel.Rollout; r == nil || r.ID == f.last || !met(r) {
			return fmt.Errorf("the rollout is %+v", r)
		}
		return nil
	})
	return channel
}

func (f *fleet) awaitEnd(state client.RolloutState, reason string) *client.Channel {
	f.t.Helper()
	channel := f.awaitChannel("the end of the rollout", func(r *client.Rollout) bool {
		return r.State != client.RolloutRunning
	})
	if r := channel.Rollout; r.State != state || !strings.Contains(r.Reason, reason) {
		f.t.Fatalf("the rollout is %s: %s; want %s: %s", r.State, r.Reason, state, reason)
	}
	f.last = channel.Rollout.ID
	return channel
}

// awaitFirst returns the index of an agent whose program has started with a value.
func (f *fleet) awaitFirst(value string) (first int) {
	f.t.Helper()
	f.await("a program gets "+value, func() error {
		if first = slices.IndexFunc(f.agents,
			func(a agentProcess) bool { return strings.Contains(a.read("runs"), "\n"+value+"\n") }); first < 0 {
			return errors.New("none has")
		}
		return nil
	})
	return first
}

// awaitRuns waits until every program has had exactly the expected starts.
func (f *fleet) awaitRuns() {
	f.t.Helper()
	f.await("the programs' starts", func() error {
		for i, a := range f.agents {
			if got := a.read("runs"); !strings.HasPrefix(f.want[i], got) {
				f.t.Fatalf("%s started with %q, want %q", a.name, got, f.want[i])
			} else if got != f.want[i] {
				return fmt.Errorf("%s started with %q, want %q", a.name, got, f.want[i])
			}
		}
		return nil
	})
}

func (f *fleet) allReady() error {
	for _, n := range f.nodes {
		if status, text := n.health("/readyz"); status != 200 {
			return fmt.Errorf("node %s: %s", n.name, text)
		}
	}
	return nil
}

// copied returns the document in the agent's copy, or "".
func (a agentProcess) copied() string {
	for _, name := range a.glob("copy/*.copy") {
		if saved, err := client.ReadCopy(name); err == nil {
			return string(saved.Document)
		}
	}
	return ""
}
