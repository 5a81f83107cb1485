//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// trialVariable holds a trial as JSON, and instructs a copy of this program to run it.
	trialVariable = "GRAY_TRIAL"
	// setupAttempts limits how often a trial starts. On a busy machine, an election can change the role of the
	// member that the fault is about to hit. A trial whose fault has begun is never repeated.
	setupAttempts = 3
)

// A trial is one run of one scenario (a fault, on the leader or a follower) on one system, or one run of
// a scene.
type trial struct {
	scenario
	// Scene is nil unless the trial runs a scene. Its scenario is then the fault "none".
	Scene  *sceneSetup `json:",omitempty"`
	System string
	// Program is the path of the system's server.
	Program string
	// Duration is how long the fault lasts.
	Duration time.Duration
	// Operator turns on the stand-in for Conclave's operator.
	Operator bool
	// Dir receives the result, the logs and the metrics.
	Dir string
	// Namespace is the clients' network namespace, and the prefix of the members' namespaces.
	Namespace string
}

func (t trial) title() string {
	if t.Scene != nil {
		return strings.Join(append([]string{t.System, t.Scene.Name}, t.Scene.labels()...), " ")
	}
	return t.System + " " + t.label()
}

// dirName returns the directory of all runs of the same trial, relative to the results directory.
func (t trial) dirName() string {
	if t.Scene != nil {
		return filepath.Join(scenesDir, strings.ReplaceAll(t.title(), " ", "-"))
	}
	return t.System + "-" + t.Fault + "-" + t.Role
}

func (t trial) memberNames() []string {
	if t.Scene != nil {
		return allMemberNames[:t.Scene.Members]
	}
	return allMemberNames[:usualMembers]
}

func (t trial) needsLoopDevices() bool {
	if t.Scene != nil {
		return t.Scene.scene().loopDevices
	}
	return t.fault().loopDevices
}

// namespaceCount numbers the namespaces of this process.
var namespaceCount atomic.Int64

// runTrial runs a trial, and saves its result.
func runTrial(ctx context.Context, t trial) (*result, error) {
	for attempt := 1; ; attempt++ {
		t.Namespace = fmt.Sprintf("gray%d-%d", os.Getpid(), namespaceCount.Add(1))
		r, err := spawn(ctx, t)
		if err == nil {
			return r, r.save()
		}
		exit, exited := errors.AsType[*exec.ExitError](err)
		setupFailed := exited && exit.ExitCode() == exitSetup
		if !setupFailed || attempt == setupAttempts || ctx.Err() != nil {
			return nil, err
		}
		fmt.Fprintf(os.Stderr, "%s starts again: %v\n", t.title(), err)
	}
}

// spawn runs a trial in a copy of this program, inside the clients' namespace.
// "ip netns exec" also gives the copy its own mounts, which end with it.
func spawn(ctx context.Context, t trial) (*result, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	encoded, err := json.Marshal(t)
	if err != nil {
		return nil, err
	}
	defer removeNetwork(t.Namespace, t.memberNames())
	if err := makeNetwork(t.Namespace, t.memberNames()); err != nil {
		return nil, err
	}
	var stderr bytes.Buffer
	child := exec.CommandContext(ctx, "ip", "netns", "exec", t.Namespace, self)
	child.Env = []string{"PATH=" + os.Getenv("PATH"), trialVariable + "=" + string(encoded)}
	child.Stderr = &stderr
	if t.Scene != nil {
		hierarchy, err := openCPUHierarchy()
		if err != nil {
			return nil, err
		}
		defer hierarchy.Close()
		child.ExtraFiles = []*os.File{hierarchy}
		// The child joins this cgroup, so it can't remove the cgroup itself.
		clients, err := newCPUCgroup(cpuHierarchy(), t.Namespace)
		if err != nil {
			return nil, err
		}
		defer func() { _ = clients.remove() }()
		if t.Scene.PrintTimeline {
			child.Stderr = os.Stderr
		}
	}
	// The child must unfreeze its file systems before it exits, so it never gets SIGKILL.
	child.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM, Setpgid: true}
	child.Cancel = func() error { return child.Process.Signal(syscall.SIGTERM) }
	output, err := child.Output()
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, bytes.TrimSpace(stderr.Bytes()))
	}
	var r result
	if err := json.Unmarshal(output, &r); err != nil {
		return nil, fmt.Errorf("parse the trial's result: %w", err)
	}
	r.CPU = child.ProcessState.UserTime() + child.ProcessState.SystemTime()
	return &r, nil
}

// runInNamespace is the child's side of spawn. It prints the result as JSON.
func runInNamespace(ctx context.Context, encoded string) error {
	var t trial
	if err := json.Unmarshal([]byte(encoded), &t); err != nil {
		return fmt.Errorf("parse %s: %w", trialVariable, err)
	}
	l := newLab(t)
	defer l.close()
	r, err := l.run(ctx)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(r)
}
