//go:build linux

package main

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"regexp"
)

// The names of the systems. The baseline is another build of Conclave.
const (
	conclaveName = "conclave"
	baselineName = "baseline"
	etcdName     = "etcd"
	consulName   = "consul"
)

var (
	systemNames  = []string{conclaveName, baselineName, etcdName, consulName}
	systemTitles = map[string]string{
		conclaveName: "Conclave",
		baselineName: "Baseline",
		etcdName:     "etcd",
		consulName:   "Consul",
	}
)

// A system is a store under test.
type system interface {
	// command returns the command line of a member.
	command(*member) []string
	// isLive and isReady are the member's liveness and readiness probes.
	isLive(context.Context, *http.Client, *member) bool
	isReady(context.Context, *http.Client, *member) bool
	// isLeader reports whether the member considers itself the leader.
	isLeader(context.Context, *http.Client, *member) bool
	put(ctx context.Context, c *http.Client, baseURL, key, value string) error
	// readers returns the system's kinds of client, and starts the sidecars that they need.
	readers(context.Context) ([]*reader, error)
}

// A memberCheck is a system's isLive or isReady.
type memberCheck func(context.Context, *http.Client, *member) bool

func newSystem(l *lab) system {
	switch l.trial.System {
	case etcdName:
		return etcd{l}
	case consulName:
		return consul{l}
	default:
		return conclave{l}
	}
}

// versionPattern matches the version in "node 0.5.0 …", "etcd Version: 3.7.3" and "Consul v1.7.3".
var versionPattern = regexp.MustCompile(`^(?:[A-Za-z:]+ )*v?(\S+)`)

func programVersion(ctx context.Context, program string) (string, error) {
	output, err := exec.CommandContext(ctx, program, "--version").Output()
	if err != nil {
		return "", fmt.Errorf("%s --version: %w", program, err)
	}
	return lastMatch(versionPattern, string(output)), nil
}
