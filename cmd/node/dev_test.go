package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/conclave-dev/conclave/test/harness"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// outputBuffer collects the output of node dev.
type outputBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (g *outputBuffer) Write(p []byte) (int, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.text.Write(p)
}

func (g *outputBuffer) String() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.text.String()
}

// dev runs node dev with TLS until it prints its examples, queries it with the credentials in its directory, and
// stops it.
func dev(t *testing.T, dir string, base int) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	out, ended := new(outputBuffer), make(chan error, 1)
	c := command()
	c.SetArgs([]string{"dev", "--tls", "--dir", dir, "--base-port", fmt.Sprint(base)})
	c.SetOut(out)
	c.SetErr(out)
	go func() { ended <- c.ExecuteContext(ctx) }()
	for deadline := time.Now().Add(time.Minute); !strings.Contains(out.String(),
		"Ctrl-C"); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) || len(ended) > 0 {
			t.Fatalf("node dev printed no examples: %s", out)
		}
	}
	want := fmt.Sprintf("Console:      https://127.0.0.1:%d/console/\nAdmin token:  %s/admin-token", base, dir)
	if !strings.Contains(out.String(), want) {
		t.Errorf("the greeting lacks %q:\n%s", want, out)
	}
	person := filepath.Join(dir, "tls", "admin")
	pair, err := tls.LoadX509KeyPair(filepath.Join(person, "tls.crt"), filepath.Join(person, "tls.key"))
	if err != nil {
		t.Fatal(err)
	}
	authorities, err := os.ReadFile(filepath.Join(person, "ca.crt"))
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{pair}}
	config.RootCAs.AppendCertsFromPEM(authorities)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	for port, path := range map[int]string{0: "/v1/cluster", 2: "/admin/v1/status"} {
		response, err := client.Get(fmt.Sprintf("https://127.0.0.1:%d%s", base+port, path))
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if response.StatusCode != http.StatusOK {
			t.Errorf("%s answers %s", path, response.Status)
		}
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

func TestDevTLSSurvivesRestart(t *testing.T) {
	dir, base := filepath.Join(t.TempDir(), "data"), harness.Ports(t, harness.DevPorts)
	dev(t, dir, base)
	authority := filepath.Join(dir, "tls", "authority", "tls.crt")
	before, err := os.ReadFile(authority)
	if err != nil {
		t.Fatal(err)
	}
	dev(t, dir, base)
	after, err := os.ReadFile(authority)
	if err != nil || !bytes.Equal(before, after) {
		t.Errorf("the CA changed after a restart: %v", err)
	}
}

func TestDevAnswersWaitingReadsWhenItStops(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	base, out, ended := harness.Ports(t, harness.DevPorts), new(outputBuffer), make(chan error, 1)
	c := command()
	c.SetArgs([]string{"dev", "--dir", t.TempDir(), "--base-port", fmt.Sprint(base)})
	c.SetOut(out)
	c.SetErr(out)
	go func() { ended <- c.ExecuteContext(ctx) }()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	get := func(port int, path, etag string) (header http.Header, text string) {
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet,
			fmt.Sprint("http://127.0.0.1:", port, path), nil)
		if etag != "" {
			request.Header.Set("If-None-Match", etag)
		}
		response, err := client.Do(request)
		if err != nil {
			return nil, err.Error()
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		return response.Header, response.Status + string(body)
	}
	await := func(read func() string, want string) {
		harness.Until(t, want, func() bool { return strings.Contains(read(), want) })
	}
	await(out.String, "Ctrl-C")
	header, _ := get(base, "/v1/render/pay", "")
	// Each wait ends at a random moment, so with five some surely outlast the idle members.
	replies := make(chan string, 5)
	for range cap(replies) {
		go func() { _, text := get(base, "/v1/render/pay?wait=5m", header.Get("ETag")); replies <- text }()
	}
	await(func() string { _, text := get(base+2, "/metrics", ""); return text }, "\nconclave_http_watches 5\n")
	stop()
	for range cap(replies) {
		if got := <-replies; got != "304 Not Modified" {
			t.Errorf("a waiting read got %s", got)
		}
	}
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
