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

// conclave implements system for Conclave.
type conclave struct {
	// program is the path of the node program.
	program string
	// dataDir is the parent of the clusters' directories.
	dataDir string
	// flags holds extra flags for every node.
	flags []string
	// label is the system's name in tables.
	label string
	// delay is the time that a message takes between distant members.
	delay time.Duration
	clusterConfig
}

// clusterConfig configures a cluster. The zero value gives three members with plain HTTP and no memory limit.
type clusterConfig struct {
	members int
	// secure adds HTTPS, and requires a token for reads.
	secure      bool
	memoryLimit string
	// podTiming selects the timeouts of a RaftCluster, whose heartbeat equals etcd's default.
	podTiming bool
	// quota is the size limit of keys and values in bytes, or 0 for the default.
	quota int64
	// workersPerGoClient, if above 0, is how many workers share a pkg/client. Otherwise each has a plain HTTP client.
	workersPerGoClient int
	// omitsKeys makes those clients put without an idempotency key, as etcd's do.
	omitsKeys bool
	// distant delays the messages between members, by the delay of the system.
	distant bool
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

// conclaveCluster is a running Conclave cluster.
type conclaveCluster struct {
	*cluster
	// peer holds the address of each member's peer port, and advertised the address at which the others reach it.
	peer, advertised []string
	// ops holds the address of each member's operations port.
	ops []string
	// goClients is nil if workers get plain HTTP clients.
	goClients *goClientPool
}

// adminToken is the admin token of all benchmark clusters.
const adminToken = "only-for-measurements"

// start starts a new cluster, and waits until it serves. If it returns both a cluster and an error, the caller
// must still remove the cluster.
func (s conclave) start(ctx context.Context) (deployment, error) {
	c, err := newCluster(s.dataDir, "conclave")
	if err != nil {
		return nil, err
	}
	if s.distant {
		c.delay = s.delay
	}
	d := &conclaveCluster{cluster: c}
	if s.workersPerGoClient > 0 {
		d.goClients = newGoClientPool(s.workersPerGoClient)
		d.goClients.omitsKeys = s.omitsKeys
	}
	token := filepath.Join(c.dir, "token")
	if err := os.WriteFile(token, []byte(adminToken), 0o600); err != nil {
		return nil, err
	}
	members := cmp.Or(s.members, clusterSize)
	if s.secure {
		if err := c.secure(members); err != nil {
			return nil, err
		}
	}
	if err := d.takeAddresses(members); err != nil {
		return d, err
	}
	for i := range members {
		c.add(memberName(i), s.program, s.memberArgs(d, i, token)...)
	}

	if err := c.start(); err != nil {
		return d, err
	}
	if err := d.await(ctx); err != nil {
		return d, err
	}
	if s.secure {
		if err := d.enforceAccess(ctx); err != nil {
			return d, err
		}
	}
	if s.quota != 0 {
		return d, d.raiseQuota(ctx, s.quota)
	}
	return d, nil
}

// takeAddresses gives each member a client address, a peer address and an operations address.
func (d *conclaveCluster) takeAddresses(members int) error {
	for i := range members {
		for _, addresses := range []*[]string{&d.http, &d.peer, &d.ops} {
			address, err := takePort()
			if err != nil {
				return err
			}
			*addresses = append(*addresses, address)
		}
		advertised, err := d.advertise(d.peer[i])
		if err != nil {
			return err
		}
		d.advertised = append(d.advertised, advertised)
	}
	return nil
}

// memberArgs returns the flags of one member's node.
func (s conclave) memberArgs(d *conclaveCluster, member int, tokenFile string) []string {
	var peers []string
	for i, address := range d.advertised {
		peers = append(peers, memberName(i)+"="+address)
	}
	name := memberName(member)
	args := []string{
		"--name", name,
		"--data-dir", d.dir + "/" + name,
		"--initial-peers", strings.Join(peers, ","),
		"--http", d.http[member],
		"--peer", d.peer[member],
		"--ops", d.ops[member],
		"--admin-token-file", tokenFile,
		"--log-level", "warn",
	}
	if s.secure {
		args = append(args, "--https", d.https[member], "--client-tls", d.dir, "--identity-file", d.dir+"/identity.json")
	}
	if s.memoryLimit != "" {
		args = append(args, "--memory-limit", s.memoryLimit)
	}
	if s.podTiming {
		args = append(args, "--election-timeout-min", "500ms",
			"--election-timeout-max", "1s", "--heartbeat-interval", "100ms")
	}
	return append(args, s.flags...)
}

// memberName returns the name of member i: a, b, c and so on.
func memberName(i int) string { return string(rune('a' + i)) }

func (d *conclaveCluster) processes() *cluster { return d.cluster }

// startTimeout limits a member's start, including the time to load a large store.
const startTimeout = 5 * time.Minute

// await waits until every running member serves a linearizable read. The key needn't exist.
func (d *conclaveCluster) await(ctx context.Context) error {
	for i, s := range d.servers {
		if !s.running() {
			continue
		}
		c, err := d.connect(i)
		if err != nil {
			return err
		}
		err = await(ctx, startTimeout, "member "+s.name, func(ctx context.Context) error {
			_, err := c.get(ctx, "none", true /* linearizable */)
			return err
		})
		c.close()
		if err != nil {
			return err
		}
	}
	return nil
}

// leader returns the index of a running member that any member names as the leader.
func (d *conclaveCluster) leader(ctx context.Context) (int, error) {
	for i, s := range d.servers {
		if !s.running() {
			continue
		}
		status, err := d.status(ctx, i)
		if err != nil {
			continue // Try the next member.
		}
		for j, other := range d.servers {
			if other.name == status.Leader && other.running() {
				return j, nil
			}
		}
	}
	return 0, errNoLeader
}

// clusterStatus is the part of the /v1/cluster response that the benchmarks use.
type clusterStatus struct {
	Leader string
	Term   uint64
}

// status returns the leader and term that a member knows.
func (d *conclaveCluster) status(ctx context.Context, member int) (status clusterStatus, err error) {
	c := d.admin(member)
	defer c.close()
	if _, err := c.do(ctx, http.MethodGet, c.base+"/v1/cluster", "", nil, ""); err != nil {
		return status, err
	}
	return status, json.Unmarshal(c.body.Bytes(), &status)
}

func (d *conclaveCluster) connect(member int) (client, error) {
	if d.goClients != nil {
		return d.goClients.join(d.admin(member))
	}
	return d.admin(member), nil
}

// admin returns a plain HTTP client that may do everything.
func (d *conclaveCluster) admin(member int) *httpClient {
	c := newHTTPClient("http://" + d.http[member])
	if d.credentials != nil {
		c.token = adminToken
	}
	return c
}

// raiseQuota sets the size limit of keys and values. It doesn't change the limit of the history.
func (d *conclaveCluster) raiseQuota(ctx context.Context, bytes int64) error {
	c := newHTTPClient("http://" + d.http[0])
	defer c.close()
	_, err := c.do(ctx, http.MethodPut, c.base+"/v1/settings", "application/json",
		fmt.Appendf(nil, `{"quotaBytes":%d}`, bytes), "")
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
