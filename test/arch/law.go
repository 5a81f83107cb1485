package arch

import "slices"

// Groups of packages that the law speaks of.
var (
	network    = []string{"net/..."}
	badger     = []string{"github.com/dgraph-io/badger/..."}
	msgpack    = []string{"github.com/hashicorp/go-msgpack/..."}
	btree      = []string{"github.com/tidwall/btree"}
	kubernetes = []string{"k8s.io/...", "sigs.k8s.io/..."}
	prometheus = []string{"github.com/prometheus/..."}
	yaml       = []string{"go.yaml.in/yaml/v3"}
	commands   = []string{"github.com/spf13/cobra/...", "github.com/spf13/pflag/..."}
	goroutines = []string{"golang.org/x/sync/..."} // errgroup: started beside their owner's wait
	project    = []string{"./..."}
	product    = []string{"./api/...", "./cmd/...", "./internal/...", "./pkg/..."}
	consensus  = []string{"./pkg/raft/..."}
	nodeWing   = []string{"./internal/node/..."}
	ownConfig  = []string{"./pkg/config/..."}
)

// Reasons that several bans share.
const (
	oneStorage   = "only badgerlog knows where bytes lie, so that the storage has one set of durability rules"
	oneTransport = "only transport opens sockets, so that the simulator can stand in for the network"
	notTheStore  = "consensus carries bytes and knows no keys or values, so that either can change without the other"
	notKube      = "a node runs on any machine; what Kubernetes needs of it is a contract of flags, ports and files"
	notConsensus = "the store is a deterministic state machine and meets consensus only through the interface it declares"
	decidesOnly  = "a decision depends only on the observation; internal/controller does the I/O"
	noClock      = "a decision takes the time from Observed.Now"
	remoteOnly   = "it speaks to nodes over HTTP, as anyone does; sharing their inside would tie their versions together"
)

// ThisLaw is the import law of this module. A row may be loosened when the reason
// beside its ban has become untrue, never to make a build pass.
var ThisLaw = join(dataPlane, storeLayers, clientSide, controlPlane, proof)

// ThisReach is what these packages must not reach at any distance. The standard
// library's fmt itself needs sync, time and os, so those are left to the direct
// imports.
var ThisReach = []Reach{
	{"pkg/raft", []Ban{
		{[]string{"elsewhere"}, "the algorithm needs nothing but the standard library"},
		{project, "the algorithm stands alone; the others import it"},
		{slices.Concat(network, []string{"context", "log/..."}), "the algorithm does no IO and waits for nothing"},
	}},
	{"pkg/config/internal/machine", []Ban{{valueParsers, noParser}}}, // It imports every layer below it.
	{"cmd/node", []Ban{{kubernetes, notKube}, {[]string{"github.com/minio/..."}, "members never hold a bucket's keys"}}},
	{"cmd/conclave", []Ban{{badger, remoteOnly}, {consensus, remoteOnly}}},
	{"cmd/operator", []Ban{{badger, remoteOnly}, {consensus, remoteOnly}}},
}

// join returns one law with the rows of all parts. A package with two rows would
// make one of them silently void, so that is a mistake in this file.
func join(parts ...Law) Law {
	whole := make(Law)
	for _, part := range parts {
		for dir, rule := range part {
			if _, twice := whole[dir]; twice {
				panic("test/arch: two rows for " + dir)
			}
			whole[dir] = rule
		}
	}
	return whole
}
