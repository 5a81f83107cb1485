package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// conclave is this project's system.
type conclave struct {
	// program is the path of the node program.
	program string
	// under is where clusters have their directories.
	under string
	// flags are added to every node's.
	flags []string
	// label is its name in tables.
	label string
	shape
}

// shape is how a cluster differs from three members with plain HTTP and no memory limit.
type shape struct {
	members int
	// secure adds HTTPS, and requires a token for reads.
	secure      bool
	memoryLimit string
	// podTiming selects the timeouts of a RaftCluster, whose heartbeat equals etcd's default.
	podTiming bool
	// quota is what keys and values may take, in bytes, 0 for the default.
	quota int64
}

func (s conclave) name() string { return s.label }

func (s conclave) version() string {
	out, err := exec.Command(s.program, "--version").Output()
	if err != nil {
		return err.Error()
	}
	fields := strings.Fields(string(out))
	return fields[len(fields)-1]
}

// conclaveCluster is a running cluster of it.
type conclaveCluster struct {
	*cluster
	// ops is where each member serves operators.
	ops []string
}

// adminToken opens the operations ports.
const adminToken = "only-for-measurements"

func (s conclave) start(ctx context.Context) (deployment, error) {
	c, err := newCluster(s.under, "conclave")
	if err != nil {
		return nil, err
	}
	d := &conclaveCluster{cluster: c}
	token := filepath.Join(c.dir, "token")
	if err := os.WriteFile(token, []byte(adminToken), 0o600); err != nil {
		return nil, err
	}
	members := cmp.Or(s.members, nodes)
	if s.secure {
		if err := c.secure(members); err != nil {
			return nil, err
		}
	}
	var peer, peers []string
	for i := range members {
		var addresses [3]string
		for at := range addresses {
			if addresses[at], err = takePort(); err != nil {
				return nil, err
			}
		}
		d.http, peer, d.ops = append(d.http, addresses[0]), append(peer, addresses[1]), append(d.ops, addresses[2])
		peers = append(peers, memberName(i)+"="+peer[i])
	}
	for i := range d.http {
		name := memberName(i)
		args := []string{
			"--name", name, "--data-dir", c.dir + "/" + name, "--initial-peers", strings.Join(peers, ","),
			"--http", d.http[i], "--peer", peer[i], "--ops", d.ops[i], "--admin-token-file", token, "--log-level", "warn",
		}
		if s.secure {
			args = append(args, "--https", c.https[i], "--client-tls", c.dir, "--identity-file", c.dir+"/identity.json")
		}
		if s.memoryLimit != "" {
			args = append(args, "--memory-limit", s.memoryLimit)
		}
		if s.podTiming {
			args = append(args, "--election-timeout-min", "500ms", "--election-timeout-max", "1s", "--heartbeat-interval", "100ms")
		}
		c.add(name, s.program, append(args, s.flags...)...)
	}
	if err := c.start(); err != nil {
		return d, err
	}
	if err = d.await(ctx); err == nil && s.secure {
		err = d.enforce(ctx)
	}
	if err != nil || s.quota == 0 {
		return d, err
	}
	return d, d.raiseQuota(ctx, s.quota)
}

// memberName is the name of a member of any system.
func memberName(i int) string { return string(rune('a' + i)) }

func (d *conclaveCluster) processes() *cluster { return d.cluster }

// startLimit bounds the start of a cluster, however much it has to read.
const startLimit = 5 * time.Minute

func (d *conclaveCluster) await(ctx context.Context) error {
	for i, s := range d.servers {
		if s.cmd == nil {
			continue
		}
		c, err := d.connect(i)
		if err != nil {
			return err
		}
		err = await(ctx, startLimit, "member "+s.name, func(ctx context.Context) error {
			_, err := c.get(ctx, "none", true)
			return err
		})
		c.close()
		if err != nil {
			return err
		}
	}
	return nil
}

func (d *conclaveCluster) leader(ctx context.Context) (int, error) {
	for i, s := range d.servers {
		if s.cmd == nil {
			continue
		}
		told, err := d.ask(ctx, i)
		if err != nil {
			continue // it is asked of the next
		}
		for j, other := range d.servers {
			if other.name == told.Leader && other.cmd != nil {
				return j, nil
			}
		}
	}
	return 0, errNoLeader
}

// standing is what a member tells of its cluster.
type standing struct {
	Leader string
	Term   uint64
}

// ask asks a member how its cluster stands.
func (d *conclaveCluster) ask(ctx context.Context, member int) (told standing, err error) {
	c := d.admin(member)
	defer c.close()
	if _, err := c.do(ctx, http.MethodGet, c.base+"/v1/cluster", "", nil, ""); err != nil {
		return told, err
	}
	return told, json.Unmarshal(c.body.Bytes(), &told)
}

func (d *conclaveCluster) connect(member int) (client, error) { return d.admin(member), nil }

// admin returns a plain HTTP client that may do everything.
func (d *conclaveCluster) admin(member int) *httpClient {
	c := newHTTPClient("http://" + d.http[member])
	if d.credentials != nil {
		c.token = adminToken
	}
	return c
}

// raiseQuota lets the store hold this many bytes of keys and values. What history
// takes stays as it is.
func (d *conclaveCluster) raiseQuota(ctx context.Context, bytes int64) error {
	c := newHTTPClient("http://" + d.http[0])
	defer c.close()
	_, err := c.do(ctx, http.MethodPut, c.base+"/v1/settings", "application/json", fmt.Appendf(nil, `{"quotaBytes":%d}`, bytes), "")
	return err
}

// takeSnapshot returns once a member has written a snapshot.
func (d *conclaveCluster) takeSnapshot(ctx context.Context, member int) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+d.ops[member]+"/admin/v1/snapshot", nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+adminToken)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("snapshot of %s: %s", d.servers[member].name, response.Status)
	}
	return nil
}
