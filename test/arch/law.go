package arch

import "slices"

// Groups of packages that the law speaks of.
var (
	network    = []string{"net/..."}
	badger     = []string{"github.com/dgraph-io/badger/..."}
	msgpack    = []string{"github.com/hashicorp/go-msgpack/..."}
	kubernetes = []string{"k8s.io/...", "sigs.k8s.io/..."}
	prometheus = []string{"github.com/prometheus/..."}
	yaml       = []string{"go.yaml.in/yaml/v3"}
	commands   = []string{"github.com/spf13/cobra/...", "github.com/spf13/pflag/..."}
	goroutines = []string{"golang.org/x/sync/..."} // errgroup: started beside their owner's wait
	project    = []string{"./..."}
	consensus  = []string{"./pkg/raft/..."}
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
var ThisLaw = join(dataPlane, clientSide, controlPlane, proof)

// dataPlane is what a node is made of, from the algorithm up.
var dataPlane = Law{
	"pkg/raft": {
		May: []string{"errors", "fmt", "slices", "cmp", "strings", "strconv", "math/...", "crypto/sha256", "encoding/binary"},
		Never: []Ban{
			{[]string{"time", "os/...", "context", "sync/...", "log/..."}, "the algorithm is a value: no clock, no IO, no goroutine, so that the same inputs give the same outputs"},
			{[]string{"maps"}, "the order of a map must never reach the output"},
			{network, oneTransport},
			{badger, oneStorage},
			{msgpack, "a byte layout belongs in wire"},
			{project, "the algorithm stands alone; the others import it"},
		},
	},
	"pkg/raft/wire": {
		May:   slices.Concat([]string{"std", "./pkg/raft"}, msgpack),
		Never: []Ban{{network, oneTransport}, {badger, oneStorage}, {ownConfig, notTheStore}},
	},
	"pkg/raft/badgerlog": {
		May:   slices.Concat([]string{"std", "./pkg/raft", "./pkg/raft/wire", "golang.org/x/sys/..."}, badger, goroutines),
		Never: []Ban{{network, oneTransport}, {ownConfig, notTheStore}},
	},
	"pkg/raft/transport": {
		May: slices.Concat([]string{"std", "./pkg/raft", "./pkg/raft/wire"}, goroutines),
		Never: []Ban{
			{badger, oneStorage},
			{[]string{"./pkg/raft/replica"}, "the loop declares the Sender that it needs; transport only fits it"},
			{ownConfig, notTheStore},
			{[]string{"net/http/..."}, "peers speak frames of their own over TCP, clients speak HTTP elsewhere"},
		},
	},
	"pkg/raft/replica": {
		May: slices.Concat([]string{"std", "./pkg/raft"}, goroutines),
		Never: []Ban{
			{badger, oneStorage},
			{network, oneTransport},
			{msgpack, "a byte layout belongs in wire"},
			{[]string{"./pkg/raft/wire"}, "a byte layout belongs in wire, and the loop handles values"},
			{ownConfig, notTheStore},
		},
	},
	"pkg/access": {
		May:   []string{"std"},
		Never: []Ban{{slices.Concat(project, network), "nodes and clients share it, and a decision depends only on the documents"}},
	},
	"internal/identity": {
		May: slices.Concat([]string{"std", "./pkg/access", "./internal/admin", "./internal/pki", "github.com/go-jose/go-jose/v4/...",
			"./internal/tokenfile"}, goroutines),
		Never: []Ban{{kubernetes, notKube}},
	},
	"internal/audit": {
		May:   []string{"std", "./pkg/access"},
		Never: []Ban{{ownConfig, "values never reach the audit log"}},
	},
	"internal/console": {
		May:   []string{"std"},
		Never: []Ban{{project, "the console is a client of the public API"}},
	},
	"pkg/config": {
		May: slices.Concat([]string{"std", "./pkg/access", "./pkg/config/document", "github.com/tidwall/btree"}, msgpack, goroutines),
		Never: []Ban{
			{consensus, notConsensus},
			{[]string{"net/http/..."}, "the meaning of a request belongs in internal/httpapi"},
			{badger, oneStorage},
			{kubernetes, notKube},
		},
	},
	"pkg/config/document": {
		May:   slices.Concat([]string{"std", "github.com/santhosh-tekuri/jsonschema/...", "golang.org/x/text/encoding/..."}, yaml, goroutines),
		Never: []Ban{{project, "it holds pure functions of values, shared by the store and the command line"}},
	},
	"internal/httpserver": {
		May:   []string{"std", "golang.org/x/sys/..."},
		Never: []Ban{{project, "it limits the sockets of both ports and knows neither API"}},
	},
	"internal/discovery": {
		May:   slices.Concat([]string{"std"}, goroutines),
		Never: []Ban{{consensus, "finding names is older than having a cluster"}, {kubernetes, notKube}},
	},
	"internal/httpapi": {
		May: slices.Concat([]string{"std", "./pkg/access", "./pkg/config/...", "./internal/identity", "./internal/audit",
			"github.com/go-json-experiment/json/...", "./internal/remedy", "github.com/klauspost/compress/flate"}, goroutines),
		Never: []Ban{
			{consensus, "a handler asks the store, which asks consensus"},
			{badger, oneStorage},
			{kubernetes, notKube},
		},
	},
	"internal/opsapi": {
		May:   slices.Concat([]string{"std", "./internal/admin", "./internal/pki", "./internal/tokenfile"}, prometheus, goroutines),
		Never: []Ban{{badger, oneStorage}, {kubernetes, notKube}},
	},
	"internal/pki": {
		May:   []string{"std"},
		Never: []Ban{{project, "certificates are read alike by nodes and by the operator, which share nothing else"}},
	},
	"internal/memory": {
		May:   []string{"std"},
		Never: []Ban{{project, "it measures the process and knows nothing of what fills it"}},
	},
	"internal/textfile": {
		May:   slices.Concat([]string{"std"}, yaml),
		Never: []Ban{{project, "the command line and nodes both use it, and it knows only text"}},
	},
	"internal/sizing": {
		May:   []string{"fmt", "strings"},
		Never: []Ban{{project, "nodes and the operator compute sizes alike, and share no other code for it"}},
	},
	"internal/backup": {
		May:   []string{"std", "./pkg/config", "filippo.io/age", "github.com/klauspost/compress/gzip", "./internal/textfile"},
		Never: []Ban{{slices.Concat(consensus, network), "it is a file format that nodes and the command line share"}},
	},
	"internal/tokenfile": {
		May:   []string{"std"},
		Never: []Ban{{project, "both ports read token files alike"}},
	},
	"internal/raftscript": {
		May:   []string{"std", "./pkg/raft"},
		Never: []Ban{{[]string{"testing", "net/..."}, "the node links it for the tour, and it simulates its network"}},
	},
	"internal/tour": {
		May:   []string{"std", "./internal/raftscript", "./pkg/raft", "./pkg/raft/testdata/scenes"},
		Never: []Ban{{slices.Concat(ownConfig, []string{"./pkg/raft/replica"}), "a visitor must not reach the real cluster"}},
	},
	"internal/node": {
		May: slices.Concat([]string{"std", "./pkg/raft", "./pkg/raft/wire", "./pkg/raft/badgerlog", "./pkg/raft/transport",
			"./pkg/raft/replica", "./pkg/config", "./internal/admin", "./internal/discovery", "./internal/httpapi",
			"./internal/httpserver", "./internal/opsapi", "./internal/pki", "./internal/sizing", "./internal/memory",
			"./pkg/access", "./internal/identity", "./internal/audit", "./internal/console", "./internal/tour",
			"./internal/backup"}, prometheus, goroutines),
		Never: []Ban{{kubernetes, notKube}},
	},
	"cmd/node": {
		May: slices.Concat([]string{"std", "./internal/buildinfo", "./internal/node", "./internal/pki", "./internal/memory", "./internal/sizing", "./internal/textfile",
			"./internal/backup"},
			commands, yaml, goroutines), // dev runs three nodes
		Never: []Ban{{kubernetes, notKube}},
	},
}

// clientSide is what other programs and people use to speak to nodes.
var clientSide = Law{
	"internal/buildinfo": {
		May:   []string{"runtime/debug"},
		Never: []Ban{{project, "all three programs link it"}},
	},
	"internal/admin": {
		May:   []string{"std"},
		Never: []Ban{{project, remoteOnly}},
	},
	"internal/exchange": {
		May: slices.Concat([]string{"std", "./pkg/client", "./pkg/config/document", "./internal/textfile",
			"github.com/go-json-experiment/json/jsontext", "github.com/magiconair/properties"}, yaml),
		Never: []Ban{{commands, "file formats know no command line, so that the operator can use them too"}, {consensus, remoteOnly}},
	},
	"pkg/client": {
		May:   []string{"std", "./pkg/access"},
		Never: []Ban{{slices.Concat(consensus, ownConfig, []string{"./internal/..."}), remoteOnly}},
	},
	"internal/backup/repository": {
		May:   []string{"std", "./internal/backup", "github.com/minio/minio-go/v7/...", "golang.org/x/crypto/x509roots/..."},
		Never: []Ban{{consensus, remoteOnly}},
	},
	"internal/kubectl": {
		May:   []string{"std"},
		Never: []Ban{{kubernetes, "it runs the user's kubectl, which keeps the binary small"}},
	},
	"internal/localproxy": {
		May:   []string{"std"},
		Never: []Ban{{project, "it forwards requests and holds no credential"}},
	},
	"internal/remedy": {
		May:   []string{"std"},
		Never: []Ban{{project, "nodes and the command line share these texts"}},
	},
	"internal/agent": {
		May:   []string{"std", "./internal/httpserver", "./internal/textfile", "./pkg/client", "./pkg/config/document"},
		Never: []Ban{{kubernetes, "the agent runs anywhere, in little memory"}},
	},
	"cmd/conclave": {
		May: slices.Concat([]string{"std", "./internal/buildinfo", "./pkg/client", "./internal/textfile", "./internal/sizing", "./internal/admin",
			"./internal/exchange", "./pkg/access",
			"./internal/backup/...", "./internal/kubectl", "./internal/localproxy", "./internal/remedy", "./pkg/config", "golang.org/x/term",
			"./internal/agent"}, yaml, commands),
		Never: []Ban{{consensus, remoteOnly}, {badger, remoteOnly}},
	},
}

// controlPlane is the operator.
var controlPlane = Law{
	"api/v1": {
		May: []string{"std", "k8s.io/api/...", "k8s.io/apimachinery/..."},
		Never: []Ban{
			{[]string{"k8s.io/client-go/...", "sigs.k8s.io/controller-runtime/..."}, "whoever reads our resource types shouldn't have to build a controller"},
			{project, "whoever reads our resource types shouldn't have to build the project"},
		},
	},
	"internal/controller/resources": {
		May: []string{"std", "./api/v1", "./internal/pki", "k8s.io/api/...", "k8s.io/apimachinery/...", "k8s.io/utils/...", "sigs.k8s.io/yaml"},
		Never: []Ban{
			{[]string{"k8s.io/client-go/...", "sigs.k8s.io/controller-runtime/..."}, "builders are pure: the same spec gives the same objects, and internal/controller sends them"},
			{[]string{"context", "time"}, "builders are pure: nothing in an object depends on when it was built"},
		},
	},
	"internal/controller/plan": {
		May: []string{"bytes", "cmp", "crypto/sha256", "encoding/hex", "encoding/json", "errors", "fmt", "maps", "reflect", "slices",
			"strconv", "strings", "time", "./api/v1", "./internal/controller/resources", "./internal/admin", "./internal/pki",
			"./internal/sizing", "k8s.io/api/...", "k8s.io/apimachinery/pkg/api/...", "k8s.io/apimachinery/pkg/apis/meta/...",
			"k8s.io/apimachinery/pkg/runtime", "k8s.io/apimachinery/pkg/types", "k8s.io/apimachinery/pkg/util/version", "k8s.io/utils/ptr"},
		Never: []Ban{
			{[]string{"k8s.io/client-go/...", "sigs.k8s.io/controller-runtime/...", "context", "net/...", "os/...", "io/...", "log/...", "sync/..."}, decidesOnly},
		},
		NeverUses: []NameBan{
			{"./internal/admin", "Client", decidesOnly},
			{"./internal/pki", "Open|Store", decidesOnly},
			{"fmt", "(Print|Scan).*", decidesOnly},
			{"time", "Now|Since|Until|Sleep|After|AfterFunc|Tick|NewTicker|NewTimer|LoadLocation", noClock},
			{"k8s.io/apimachinery/pkg/apis/meta/v1", "Now|NowMicro", noClock},
		},
	},
	"internal/controller": {
		May: slices.Concat([]string{"std", "./api/v1", "./internal/controller/resources", "./internal/admin", "./internal/pki",
			"./internal/controller/plan"}, kubernetes, prometheus, goroutines),
		Never: []Ban{
			{slices.Concat(consensus, ownConfig), remoteOnly},
			{badger, remoteOnly},
		},
	},
	"internal/controller/configsync": {
		May: slices.Concat([]string{"std", "./api/v1", "./pkg/access", "./pkg/client", "./internal/controller/resources", "./internal/pki",
			"k8s.io/...", "sigs.k8s.io/..."}, prometheus),
		Never: []Ban{{slices.Concat(consensus, badger), remoteOnly}},
	},
	"internal/controller/configset": {
		May: []string{"std", "./api/v1", "./pkg/client", "./internal/controller/configsync", "./internal/exchange", "k8s.io/...", "sigs.k8s.io/...",
			"./pkg/access"},
		Never: []Ban{{slices.Concat(consensus, badger), remoteOnly}},
	},
	"internal/controller/configexport": {
		May: []string{"std", "./api/v1", "./pkg/client", "./internal/controller/configsync", "./pkg/config/document", "k8s.io/...", "sigs.k8s.io/...",
			"./pkg/access"},
		Never: []Ban{{slices.Concat(consensus, badger), remoteOnly}},
	},
	"cmd/operator": {
		May: slices.Concat([]string{"std", "./internal/buildinfo", "./internal/controller", "./api/v1",
			"./internal/controller/configsync", "./internal/controller/configset", "./internal/controller/configexport"}, kubernetes, commands),
		Never: []Ban{{badger, remoteOnly}, {consensus, remoteOnly}},
	},
}

// proof is what only tests use. No other row lists these packages, so nothing
// that ships can import them.
var proof = Law{
	"pkg/raft/rafttest": {
		May: slices.Concat([]string{"std", "./pkg/raft", "./pkg/raft/replica", "./pkg/raft/wire",
			"github.com/cockroachdb/datadriven", "./internal/raftscript"}, goroutines),
		Never: []Ban{{network, oneTransport}, {badger, oneStorage}, {ownConfig, notTheStore}},
	},
	"internal/controller/fixture": {
		May:   []string{"std", "./api/v1", "./internal/admin", "k8s.io/api/...", "k8s.io/apimachinery/...", "k8s.io/utils/ptr"},
		Never: []Ban{{[]string{"./internal/controller/..."}, "the tests of those packages import it"}},
	},
	"test/sim": {
		May: slices.Concat([]string{"std", "./pkg/raft", "./pkg/raft/replica", "./pkg/raft/rafttest", "./pkg/config", "./test/e2e/history",
			"./pkg/access"}, goroutines),
		Never: []Ban{{network, "a simulated cluster meets nothing that isn't simulated"}, {badger, "a simulated cluster meets nothing that isn't simulated"}},
	},
	"test/sim/mutants": {
		May:   []string{"std"},
		Never: []Ban{{project, "it patches source and runs the simulator; what it links would not be what it patched"}},
	},
	"test/e2e": {
		May:   slices.Concat([]string{"std", "./api/v1", "./internal/admin", "./pkg/client", "./test/e2e/history"}, kubernetes),
		Never: []Ban{{consensus, "an end-to-end test sees what a user sees"}, {badger, "an end-to-end test sees what a user sees"}},
	},
	"test/e2e/history": {
		May:   []string{"std", "github.com/anishathalye/porcupine"},
		Never: []Ban{{project, "who judges a store shares nothing with it"}},
	},
	"test/e2e/writer": {
		May:   []string{"std", "./pkg/client", "./test/e2e/history"},
		Never: []Ban{{kubernetes, "the writer is an application like any other"}},
	},
	"test/compat": {
		May:   []string{"std"},
		Never: []Ban{{slices.Concat(consensus, ownConfig), "a compatibility test sees what a user sees"}},
	},
	"test/compat/release": {
		May:   []string{"std"},
		Never: []Ban{{project, "the release is built from its own source"}},
	},
	"test/s3": {
		May:   []string{"std"},
		Never: []Ban{{project, "it only builds and starts an S3 server"}},
	},
	"internal/identity/identitytest": {
		May:   []string{"std", "./internal/admin", "github.com/go-jose/go-jose/v4/..."},
		Never: []Ban{{[]string{"./internal/identity"}, "the tests of that package import it"}},
	},
	"test/promql": {
		May:   []string{"std", "sigs.k8s.io/yaml"},
		Never: []Ban{{project, "it reads queries, and the tests of node and operator import it"}},
	},
	"test/dist": {
		May:   []string{"std"},
		Never: []Ban{{project, "it runs the programs as users get them"}},
	},
	"test/arch": {
		May:   []string{"std", "golang.org/x/mod/..."},
		Never: []Ban{{project, "the law reads source; it never depends on what it judges"}},
	},
}

// ThisReach is what these packages must not reach at any distance. The standard
// library's fmt itself needs sync, time and os, so those are left to the direct
// imports.
var ThisReach = []Reach{
	{"pkg/raft", []Ban{
		{[]string{"elsewhere"}, "the algorithm needs nothing but the standard library"},
		{project, "the algorithm stands alone; the others import it"},
		{slices.Concat(network, []string{"context", "log/..."}), "the algorithm does no IO and waits for nothing"},
	}},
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
				panic("test/arch/law.go: two rows for " + dir)
			}
			whole[dir] = rule
		}
	}
	return whole
}
