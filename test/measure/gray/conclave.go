//go:build linux

package main

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const storeNamespace = "gray"

// nodeTiming holds the default timing of a RaftCluster, keyed by node flag. TestPodSettingsMatchOperator
// compares it with the operator's values.
var nodeTiming = map[string]time.Duration{
	"election-timeout-min": 500 * time.Millisecond,
	"election-timeout-max": time.Second,
	"heartbeat-interval":   100 * time.Millisecond,
	"drain-period":         drainPeriod,
}

// conclave implements system for Conclave's nodes. They use TLS only in a scene.
type conclave struct{ lab *lab }

func (s conclave) command(m *member) []string {
	var peers []string
	for _, peer := range s.lab.members {
		peers = append(peers, peer.name+"="+peer.address(peerPort))
	}
	command := []string{
		m.program,
		"--name", m.name,
		"--data-dir", filepath.Join(m.volume, "data"),
		"--initial-peers", strings.Join(peers, ","),
		"--http", m.address(clientPort),
		"--peer", m.address(peerPort),
		"--ops", m.address(opsPort),
		"--operator-token-file", s.lab.operatorTokenFile(),
		"--insecure",
		"--initial-access-mode", "open",
	}
	for name, value := range nodeTiming {
		command = append(command, "--"+name, value.String())
	}
	if s.lab.trial.Scene != nil {
		command = append(command, s.sceneFlags(m)...)
	}
	return command
}

// cli returns the path of the conclave program in the node program's directory.
func (s conclave) cli() string {
	return filepath.Join(filepath.Dir(s.lab.trial.Program), "conclave")
}

const (
	livenessPath  = "/livez"
	readinessPath = "/readyz"
)

func (conclave) isLive(ctx context.Context, c *http.Client, m *member) bool {
	_, err := get(ctx, c, m.url(opsPort)+livenessPath)
	return err == nil
}

func (conclave) isReady(ctx context.Context, c *http.Client, m *member) bool {
	_, err := get(ctx, c, m.url(opsPort)+readinessPath)
	return err == nil
}

func (conclave) isLeader(ctx context.Context, c *http.Client, m *member) bool {
	got, err := get(ctx, c, m.url(clientPort)+"/v1/cluster")
	return err == nil && strings.Contains(got.body, `"leader":"`+m.name+`"`)
}

func (conclave) put(ctx context.Context, c *http.Client, baseURL, key, value string) error {
	_, err := conclavePut(baseURL, key, value).send(ctx, c)
	return err
}

func conclaveKeyURL(baseURL, key string) string {
	return baseURL + "/v1/kv/" + storeNamespace + "/" + key
}

func conclavePut(baseURL, key, value string) request {
	return request{
		method: http.MethodPut,
		url:    conclaveKeyURL(baseURL, key),
		header: http.Header{"Content-Type": {"text/plain"}},
		body:   value,
	}
}

// saveDiagnostics saves each member's metrics and "conclave status" late in the fault.
// No result depends on them, so a file that can't be written is left out.
func (s conclave) saveDiagnostics(ctx context.Context) {
	if !sleep(ctx, s.lab.trial.Duration*3/4) {
		return
	}
	client := newClient(kubeletIP, 3*time.Second)
	for _, m := range s.lab.members {
		_, _ = s.lab.start(m.name+".status", s.cli(), "status", "--endpoint", m.url(clientPort))
		metrics, err := get(ctx, client, m.url(opsPort)+"/metrics")
		if err != nil {
			metrics.body = "# " + err.Error()
		}
		_ = os.WriteFile(filepath.Join(s.lab.trial.Dir, m.name+".metrics"), []byte(metrics.body), 0o644)
	}
}
