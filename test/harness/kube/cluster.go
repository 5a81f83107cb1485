package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"time"
)

// Addresses are the same in every cluster, since each cluster has network namespaces of its own.
const (
	networkPrefix   = "10.99.0"   // control plane .1, node N .(10+N)
	podPrefix       = "10.244"    // pods of node N: podPrefix.N.0/24
	controlPlaneIP  = "10.99.0.1" // the API server, and the nodes' gateway
	apiAddress      = controlPlaneIP + ":6443"
	serviceRange    = "10.96.0.0/16"
	kubernetesIP    = "10.96.0.1"  // ClusterIP of the service "kubernetes": first of serviceRange
	dnsIP           = "10.96.0.10" // ClusterIP of kube-dns; must match files/base.yaml
	clusterDomain   = "cluster.local"
	maxNodes        = 20
	stateRoot       = "/var/lib/conclave-kube" // short, because a Unix socket's path is limited to 107 bytes
	stateFileName   = "cluster.json"
	toolName        = "kube"
	pauseImage      = "localhost/pause:1"
	coreDNSImage    = "localhost/coredns:1" // must match files/base.yaml
	snapshotterName = "overlayfs"           // containerd's snapshotter, for pods and image imports
)

// namePattern matches a valid cluster name. The name must be short, because it is part of Unix socket paths.
var namePattern = regexp.MustCompile(`^[a-z][a-z0-9]{0,7}$`)

// settings holds the options of `up`. Later commands read them from the cluster's state file.
type settings struct {
	Nodes      int           `json:"nodes"`      // how many nodes, numbered from 1
	Bin        string        `json:"bin"`        // directory of the installed programs
	Programs   string        `json:"programs"`   // optional directory whose Kubernetes replaces the packaged one
	Containerd string        `json:"containerd"` // path of containerd, whose folder also has ctr and the shim
	Runc       string        `json:"runc"`       // path of the OCI runtime
	EvictAfter time.Duration `json:"evictAfter"` // how long a pod tolerates a lost node
}

// cluster is a Kubernetes cluster. Its paths, network namespaces and cgroups all derive from its name.
type cluster struct {
	name string
	settings
}

// newCluster validates the name, and returns a cluster without settings. It creates nothing.
func newCluster(name string) (*cluster, error) {
	if !namePattern.MatchString(name) {
		return nil, fmt.Errorf("cluster name %q: want a lower-case letter and at most 7 more letters or digits", name)
	}
	return &cluster{name: name}, nil
}

// openCluster returns an existing cluster, with the settings from its state file.
func openCluster(name string) (*cluster, error) {
	c, err := newCluster(name)
	if err != nil {
		return nil, err
	}
	data, err := os.ReadFile(c.path(stateFileName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("no cluster named %q is up; run `up` first", name)
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(data, &c.settings); err != nil {
		return nil, fmt.Errorf("read %s: %w", c.path(stateFileName), err)
	}
	return c, nil
}

// save writes the settings to the state file, which also marks the directory as the tool's own.
func (c *cluster) save() error {
	data, err := json.MarshalIndent(c.settings, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(c.path(stateFileName), append(data, '\n'), 0o644)
}

// path returns a path within the cluster's directory.
func (c *cluster) path(elements ...string) string {
	return filepath.Join(append([]string{stateRoot, c.name}, elements...)...)
}

func (c *cluster) kubeconfig() string { return c.path("kubeconfig") }

// tool returns the path of the cluster's own copy of this program.
func (c *cluster) tool() string         { return c.path("bin", toolName) }
func (c *cluster) log(of string) string { return c.path("log", of+".log") }

// apiReadyFile returns the path of a file that is created once the API server is ready. Nodes wait for it, which
// is faster than letting kubelets fail to connect and back off.
func (c *cluster) apiReadyFile() string { return c.path("api-up") }

// controlPlaneNetns returns the network namespace of the control plane and the bridge.
func (c *cluster) controlPlaneNetns() string { return c.name + "-cp" }

// controlPlaneCgroup returns the cgroup of the control plane's processes.
func (c *cluster) controlPlaneCgroup() string { return filepath.Join(c.name, "cp", "sys") }

// node is one machine of a cluster.
type node struct {
	cluster *cluster
	number  int
}

// nodes lists the cluster's nodes, running or not.
func (c *cluster) nodes() []node {
	all := make([]node, c.Nodes)
	for i := range all {
		all[i] = node{cluster: c, number: i + 1}
	}
	return all
}

// node returns the node with the number given on the command line.
func (c *cluster) node(number string) (node, error) {
	i, err := strconv.Atoi(number)
	if err != nil || i < 1 || i > c.Nodes {
		return node{}, fmt.Errorf("node %q: want a number from 1 to %d", number, c.Nodes)
	}
	return node{cluster: c, number: i}, nil
}

func (n node) hostname() string { return fmt.Sprintf("node%d", n.number) }
func (n node) netns() string    { return n.cluster.name + "-" + n.hostname() }
func (n node) ip() string       { return fmt.Sprintf("%s.%d", networkPrefix, 10+n.number) }
func (n node) podRange() string { return fmt.Sprintf("%s.%d.0/24", podPrefix, n.number) }

// bridgePort returns the name of the bridge's end of the node's veth pair, in the control plane's namespace.
func (n node) bridgePort() string { return fmt.Sprintf("n%d", n.number) }

// file returns a path within the node's directory.
func (n node) file(elements ...string) string {
	return n.cluster.path(append([]string{n.hostname()}, elements...)...)
}

// cgroup returns the node's cgroup. It contains systemCgroup, for the node's daemons, and the pods' cgroups.
func (n node) cgroup() string       { return filepath.Join(n.cluster.name, n.hostname()) }
func (n node) systemCgroup() string { return filepath.Join(n.cgroup(), "sys") }

// logs returns the folder for the logs of the node and its pods. The node sees it as /var/log.
func (n node) logs() string { return n.cluster.path("log", n.hostname()) }

// containerdSocket is containerd's socket as seen from outside of the node.
func (n node) containerdSocket() string { return n.file("run", "containerd.sock") }

// poweredOn reports whether the node's containerd accepts connections.
func (n node) poweredOn() bool {
	conn, err := net.DialTimeout("unix", n.containerdSocket(), time.Second)
	if err != nil {
		return false
	}
	_ = conn.Close()
	return true
}
