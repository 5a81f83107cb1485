package arch

import "slices"

// testSupport has the rules for packages that only tests use. The rules of shipped packages don't allow
// importing them.
var testSupport = Rules{
	"test/harness/rafttest": {
		May: slices.Concat([]string{"std", "./pkg/raft", "./pkg/raft/replica", "./pkg/raft/wire",
			"github.com/cockroachdb/datadriven", "./pkg/raft/raftscript"}, goroutines),
		Never: []Ban{{network, oneTransport}, {badger, oneStorage}, {storePackages, notTheStore}},
	},
	"pkg/config/internal/statetest": {
		Only: slices.Concat([]string{"std", "./pkg/access", "./pkg/config", "github.com/klauspost/compress/s2"},
			layers("logcmd", "machine")),
	},
	"internal/controller/raftcluster/fixture": {
		Never: []Ban{{[]string{"./internal/controller/..."}, "the tests of those packages import it"}},
	},
	"test/sim":     {May: []string{"std"}},
	"test/measure": {May: []string{"std"}},
	"test/sim/cluster": {
		May: slices.Concat([]string{"std", "./pkg/raft", "./pkg/raft/replica",
			"./test/harness/rafttest", "./pkg/config", "./test/e2e/history",
			"./pkg/access", "./internal/contract/feature"}, goroutines),
		Never: []Ban{{network, "the network is simulated"}, {badger, "the disk is simulated"}},
	},
	"test/sim/cluster/mutants": {
		May:   []string{"std"},
		Never: []Ban{{project, "it runs the simulator on patched source; an imported package would be unpatched"}},
	},
	"test/sim/fleet": {
		May: []string{"std", "./api/v1", "./internal/agent/verdict", "./internal/controller/configchannel/decision",
			"./internal/controller/configexport/trial",
			"./internal/controller/configexport/stamp", "./internal/node/rollout/readertable", "./internal/node/rollout",
			"./pkg/client", "./pkg/config", "./test/harness/kubesim", "k8s.io/api/...", "k8s.io/apimachinery/..."},
		Never: []Ban{{network, "the network is simulated"}},
	},
	"test/e2e": {
		May:   []string{"std"},
		Never: []Ban{{project, "it holds only the folders of the end-to-end tests"}},
	},
	"test/e2e/process": {
		May:   []string{"std", "./internal/contract/admin", "./pkg/client", "./test/e2e/history"},
		Never: []Ban{{slices.Concat(consensus, badger), "an end-to-end test sees what a user sees"}},
	},
	"test/e2e/kube": {
		May: slices.Concat([]string{"std", "./api/v1", "./internal/contract/admin", "./pkg/client", "./test/e2e/history"},
			kubernetes),
		Never: []Ban{{slices.Concat(consensus, badger), "an end-to-end test sees what a user sees"}},
	},
	"test/e2e/consul": {
		May:   []string{"std", "./pkg/client"},
		Never: []Ban{{slices.Concat(consensus, badger), "an end-to-end test sees what a user sees"}},
	},
	"test/e2e/history": {
		May:   []string{"std", "github.com/anishathalye/porcupine"},
		Never: []Ban{{project, "the checker must share no code with the store that it checks"}},
	},
	"test/e2e/writer": {
		May:   []string{"std", "./pkg/client", "./test/e2e/history"},
		Never: []Ban{{kubernetes, "the writer is an application like any other"}},
	},
	"test/measure/gray": {
		May: []string{"std", "./internal/contract/admin", "./internal/controller/raftcluster/silence",
			"./internal/trust/pki", "./pkg/client", "./test/e2e/history", "golang.org/x/sys/unix"},
		Never: []Ban{{slices.Concat(consensus, badger, nodePackages), "a benchmark sees what a user sees"}},
	},
	"test/client/faulttable": {
		May:   []string{"std", "./pkg/client"},
		Never: []Ban{{nodePackages, "the table must also run in earlier releases, so it needs only the client"}},
	},
	"test/measure/figures": {May: []string{"std"}},
	"test/e2e/frameworks": {
		May:   []string{"std"},
		Never: []Ban{{project, "it holds only tests"}},
	},
	"test/compat": {
		May:   []string{"std"},
		Never: []Ban{{slices.Concat(consensus, storePackages), "a compatibility test sees what a user sees"}},
	},
	"test/compat/release": {
		May:   []string{"std", "./test/harness/tier"},
		Never: []Ban{{product, "the release is built from its own source"}},
	},
	"test/harness":        {May: []string{"std", "./pkg/config", "./test/harness/tier"}},
	"test/harness/bubble": {May: []string{"std", "./test/harness/tier"}},
	"test/harness/tier": {
		May:   []string{"std"},
		Never: []Ban{{project, "the tests of every package import it"}},
	},
	"test/harness/tier/runner": {
		May:   []string{"std", "./test/harness/tier"},
		Never: []Ban{{product, "it must report on a product that doesn't compile"}},
	},
	"test/harness/solonode/...": {
		May: []string{"std", "./internal/node/serving/httpapi", "./internal/node/rollout/readertable",
			"./pkg/client", "./pkg/config", "./test/harness/..."},
	},
	"test/harness/oldstore": {
		May: []string{"std", "./internal/contract/feature", "./pkg/config", "./pkg/raft", "./pkg/raft/badgerlog"},
	},
	"test/harness/widestore": {
		May: []string{"std", "./internal/node/serving/httpapi", "./internal/node/serving/identity",
			"./pkg/access", "./pkg/config", "./test/harness/..."},
	},
	"test/client": {
		May:   []string{"std"},
		Never: []Ban{{project, "it holds only tests"}},
	},
	"test/harness/s3": {
		May:   []string{"std", "./test/harness", "./test/harness/tier"},
		Never: []Ban{{product, "it only builds and starts an S3 server"}},
	},
	"internal/node/serving/identity/identitytest": {
		Never: []Ban{{[]string{"./internal/node/serving/identity"}, "the tests of that package import it"}},
	},
	"test/harness/kubesim": {
		May:   []string{"std", "k8s.io/api/...", "k8s.io/apimachinery/...", "k8s.io/utils/ptr"},
		Never: []Ban{{project, "it simulates Kubernetes, which knows nothing of the operator"}},
	},
	"test/harness/argocd": {
		May:   []string{"std", "github.com/yuin/gopher-lua", "sigs.k8s.io/yaml"},
		Never: []Ban{{project, "it stands in for Argo CD, which knows only the health script"}},
	},
	"test/harness/commits": {
		May:   []string{"std"},
		Never: []Ban{{project, "it says what pods must run, so it can't ask the product"}},
	},
	"test/harness/promql": {
		May:   []string{"std", "sigs.k8s.io/yaml"},
		Never: []Ban{{project, "it reads queries, and the tests of node and operator import it"}},
	},
	"test/e2e/dist": {
		May:   []string{"std"},
		Never: []Ban{{project, "it runs the programs as users get them"}},
	},
	"test/arch": {
		May:   []string{"std", "golang.org/x/mod/..."},
		Never: []Ban{{project, "it parses the source, and must not depend on the code that it checks"}},
	},
}
