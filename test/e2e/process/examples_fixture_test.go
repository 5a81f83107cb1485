//go:build linux

package process

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/identity/identitytest"
	"github.com/conclave-dev/conclave/internal/pki"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
)

// exampleFixture gives an example what a pod has: a Service with TLS, a token file and a CA file.
type exampleFixture struct {
	*cluster
	command  []string
	admin    *client.Client
	issuer   *identitytest.Issuer
	endpoint string
	// volume is the directory with the files token and ca.crt.
	volume string
	// allCAs verifies every member. Each member has its own CA, and ca.crt starts with only the first.
	allCAs  string
	readers []*node
}

func newExampleFixture(t *testing.T, command []string) *exampleFixture {
	c := newCluster(t, 3, tokenFile(t)...)
	f := &exampleFixture{cluster: c, command: command, issuer: identitytest.New(t), volume: t.TempDir()}
	var endpoints []string
	for i, n := range f.nodes {
		f.allCAs += f.enableHTTPS(n)
		if i == 0 {
			f.project("ca.crt", f.allCAs)
		}
		endpoints = append(endpoints, "http://"+n.http)
	}
	f.project("token", f.issuer.Token("shop/reader"))
	f.start()
	f.awaitReady()
	f.startService()
	f.setAccess("/v1/access/pay", &access.Document{Mode: access.Enforced, Rules: []access.Rule{
		{Who: []string{"serviceaccount:shop/reader"}, May: []access.Right{access.Read}, Keys: []string{"app/"}},
	}})

	var err error
	f.admin, err = client.New(client.Options{Endpoints: endpoints, Token: adminToken})
	mustSucceed(t, err)
	t.Cleanup(f.admin.Close)
	policy := client.ChannelPolicy{
		Prefix:        "app/",
		Steps:         []string{"1", "100%"},
		BakeMillis:    new(time.Second.Milliseconds()),
		SilenceMillis: new(fleetSilence.Milliseconds()),
	}
	_, err = f.admin.SetChannel(t.Context(), "pay", "live", policy, client.ChannelWriteOptions{})
	mustSucceed(t, err)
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

// startService starts a TCP proxy in place of the client Service.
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

// startReader starts one more process of the example.
func (f *exampleFixture) startReader() *node {
	name := fmt.Sprint("pod-", len(f.readers))
	reader := &node{t: f.t, name: name, program: f.command[0], args: f.command[1:]}
	reader.log = filepath.Join(f.t.TempDir(), "log")
	reader.env = []string{
		"POD_NAME=" + name,
		"CONCLAVE_ENDPOINT=" + f.endpoint,
		"CONCLAVE_CLIENT_TOKEN_FILE=" + filepath.Join(f.volume, "token"),
		"CONCLAVE_CA=" + filepath.Join(f.volume, "ca.crt"),
	}
	reader.start()
	f.t.Cleanup(func() {
		reader.discard()
		if f.t.Failed() {
			f.t.Log(reader.logTail())
		}
	})
	f.readers = append(f.readers, reader)
	return reader
}

// rollOut writes a pool size, and waits until its rollout has ended in the wanted state.
func (f *exampleFixture) rollOut(size string, options client.StartOptions, want client.RolloutState) *client.Rollout {
	f.t.Helper()
	header := map[string]string{"Content-Type": "application/json"}
	write := apiCall{token: adminToken, line: "PUT /v1/kv/pay/app/pool-size", body: size, header: header}
	if response := f.awaitCall(write); !response.served() {
		f.t.Fatalf("%s: %v", write.line, response)
	}
	_, err := f.admin.StartRollout(f.t.Context(), "pay", "live", options)
	mustSucceed(f.t, err)
	var rollout *client.Rollout
	await(f.t, "the rollout of "+size+" ends", func() error {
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
	if rollout.State != want {
		f.t.Fatalf("the rollout of %s is %s (%s), want %s", size, rollout.State, rollout.Reason, want)
	}
	return rollout
}

// awaitOutput waits until a reader has printed the text after an offset of its log.
func (f *exampleFixture) awaitOutput(reader *node, offset int64, text string) {
	f.t.Helper()
	await(f.t, reader.name+"'s output", func() error {
		mustSucceed(f.t, reader.alive())
		if got := reader.logSince(offset); !strings.Contains(got, text) {
			return fmt.Errorf("got %q, want %q in it", got, text)
		}
		return nil
	})
}

// awaitApplied waits until all readers have applied a pool size, and are listed as accepted.
func (f *exampleFixture) awaitApplied(size string) {
	f.t.Helper()
	for _, reader := range f.readers {
		f.awaitOutput(reader, 0, "pool size is "+size+"\n")
	}
	f.awaitState(client.ReaderAccepted)
}

// awaitState waits until the leader lists all readers in one state.
func (f *exampleFixture) awaitState(state client.ReaderState) {
	f.t.Helper()
	await(f.t, "the readers' reports", func() error {
		page, err := f.admin.Readers(f.t.Context(), "pay", client.ReadersOptions{Channel: "live"})
		if err == nil && page.Counts[state] != len(f.readers) {
			return fmt.Errorf("got %v, want %d %s", page.Counts, len(f.readers), state)
		}
		return err
	})
}

// countOutput returns how often the readers have printed the text.
func (f *exampleFixture) countOutput(text string) int {
	count := 0
	for _, reader := range f.readers {
		count += strings.Count(reader.logSince(0), text)
	}
	return count
}
