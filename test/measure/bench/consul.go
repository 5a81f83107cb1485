package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"time"
)

// consul implements system for one Consul server with its data on disk.
type consul struct {
	program, dataDir string
	secure           bool
}

func (s consul) name() string { return "Consul " + s.version() }

func (s consul) version() string {
	out, err := exec.Command(s.program, "version").Output()
	if err != nil {
		return err.Error()
	}
	first, _, _ := strings.Cut(string(out), "\n")
	return strings.TrimPrefix(first, "Consul v")
}

// consulServer is a running Consul server. The put and get methods of httpClient work with its API too.
type consulServer struct{ *cluster }

func (s consul) start(ctx context.Context) (deployment, error) {
	c, err := newCluster(s.dataDir, "consul")
	if err != nil {
		return nil, err
	}
	d := consulServer{c}
	var port [3]string
	for i := range port {
		address, err := takePort()
		if err != nil {
			return d, err
		}
		_, port[i], _ = net.SplitHostPort(address)
	}
	c.http = []string{"127.0.0.1:" + port[0]}
	args := []string{
		"agent", "-server", "-bootstrap", "-node=a", "-data-dir=" + c.dir + "/a", "-log-level=warn",
		"-bind=127.0.0.1", "-advertise=127.0.0.1", "-client=127.0.0.1",
		"-hcl", "disable_update_check = true\ndisable_anonymous_signature = true\nlimits { http_max_conns_per_client = 20000 }\nperformance { raft_multiplier = 1 }",
		"-hcl", fmt.Sprintf("ports {\nhttp = %s\nserver = %s\nserf_lan = %s\nserf_wan = -1\ndns = -1\ngrpc = -1\n}",
			port[0], port[1], port[2]),
	}
	if s.secure {
		if err := c.secure(1); err != nil {
			return d, err
		}
		_, https, _ := net.SplitHostPort(c.https[0])
		args = append(args, "-hcl", fmt.Sprintf("ports { https = %s }\ncert_file = %q\nkey_file = %q",
			https, c.dir+"/tls.crt", c.dir+"/tls.key"))
	}
	c.add("a", s.program, args...)
	if err := c.start(); err != nil {
		return d, err
	}
	return d, d.await(ctx)
}

func (d consulServer) processes() *cluster                 { return d.cluster }
func (d consulServer) leader(context.Context) (int, error) { return 0, nil }
func (d consulServer) connect(int) (client, error)         { return newHTTPClient("http://" + d.http[0]), nil }

func (d consulServer) await(ctx context.Context) error {
	c := newHTTPClient("http://" + d.http[0])
	defer c.close()
	return await(ctx, opTimeout, "Consul", func(ctx context.Context) error { return c.put(ctx, "first", []byte("write")) })
}

func (d consulServer) publish(ctx context.Context, c *httpClient, pairs []pair) error {
	for _, p := range pairs {
		if err := c.put(ctx, p.Key, []byte(p.Text)); err != nil {
			return err
		}
	}
	return nil
}

// fetch lists the sample's prefix and verifies it. The returned path is a blocking query for the next change.
func (d consulServer) fetch(ctx context.Context, c *httpClient, want []pair) (doc document, err error) {
	path := "/v1/kv/" + namespace + "/" + samplePrefix + "?recurse"
	if _, err := c.do(ctx, http.MethodGet, c.base+path, "", nil, ""); err != nil {
		return doc, err
	}
	var got []struct {
		Key   string
		Value []byte
	}
	if err := json.Unmarshal(c.body.Bytes(), &got); err != nil {
		return doc, err
	}
	if len(got) != len(want) {
		return doc, fmt.Errorf("the list has %d keys, want %d", len(got), len(want))
	}
	for i, p := range want {
		if got[i].Key != namespace+"/"+p.Key || string(got[i].Value) != p.Text {
			return doc, fmt.Errorf("the list has %s = %q, want %s = %q", got[i].Key, got[i].Value, p.Key, p.Text)
		}
	}
	return document{path: path + "&index=" + c.header.Get("X-Consul-Index"), body: bytes.Clone(c.body.Bytes())}, nil
}

// checkWaiting fails unless the server is idle, which it takes to mean that all readers are waiting. It doesn't use
// Consul's gauge of waiting readers, which lags by 10 s.
func (d consulServer) checkWaiting(context.Context, int) (metrics, error) {
	before, err := d.cpu()
	if err != nil {
		return nil, err
	}
	time.Sleep(time.Second)
	after, err := d.cpu()
	if err == nil && after-before >= 40*time.Millisecond {
		err = fmt.Errorf("the server still used %v of CPU in a second", after-before)
	}
	return nil, err
}
