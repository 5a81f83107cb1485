package arch

import "slices"

// These are import rules, keyed by package folder. May lists the allowed imports, and Never the banned ones with
// a reason. In a pattern, "std" is the standard library, "./" the module's root, and "/..." a whole subtree.
// rules.go defines the shared groups of patterns and the shared reasons.

// configControllerRule is the rule for the controllers that read and write a store's keys.
var configControllerRule = Rule{
	May: slices.Concat([]string{"std", "./api/v1", "./pkg/access", "./pkg/client",
		"./internal/document", "./internal/controller/configsync", "./internal/controller/lease",
		"./internal/controller/raftcluster/resources", "./internal/exchange", "./internal/trust/pki", "./internal/contract/remedy"},
		kubernetes, prometheus),
	Never: []Ban{{slices.Concat(consensus, badger), remoteOnly}},
}

// controlPlane has the rules for the operator's packages.
var controlPlane = Rules{
	"api/v1": {
		May: []string{"std", "k8s.io/api/...", "k8s.io/apimachinery/..."},
		Never: []Ban{
			{
				[]string{"k8s.io/client-go/...", "sigs.k8s.io/controller-runtime/..."},
				"users of the resource types shouldn't have to build a controller",
			},
			{project, "users of the resource types shouldn't have to build the project"},
		},
	},
	"internal/controller/raftcluster/resources": {
		May: []string{
			"std", "./api/v1", "./internal/trust/pki", "k8s.io/api/...", "k8s.io/apimachinery/...",
			"k8s.io/utils/...", "sigs.k8s.io/yaml",
		},
		Never: []Ban{
			{
				[]string{"k8s.io/client-go/...", "sigs.k8s.io/controller-runtime/..."},
				"builders are pure: the same spec gives the same objects, and internal/controller/raftcluster sends them",
			},
			{[]string{"context", "time"}, "builders are pure: nothing in an object depends on when it was built"},
		},
	},
	"internal/controller/raftcluster/plan": {
		May: []string{"bytes", "cmp", "crypto/sha256", "encoding/hex", "encoding/json",
			"errors", "fmt", "maps", "reflect", "slices",
			"strconv", "strings", "time", "./api/v1", "./internal/controller/raftcluster/resources", "./internal/contract/admin", "./internal/trust/pki",
			"./internal/contract/sizing", "k8s.io/api/...", "k8s.io/apimachinery/pkg/api/...", "k8s.io/apimachinery/pkg/apis/meta/...",
			"k8s.io/apimachinery/pkg/runtime", "k8s.io/apimachinery/pkg/types",
			"k8s.io/apimachinery/pkg/labels", "k8s.io/apimachinery/pkg/util/version", "k8s.io/utils/ptr",
			"github.com/robfig/cron/v3"},
		Never: []Ban{
			{
				[]string{
					"k8s.io/client-go/...", "sigs.k8s.io/controller-runtime/...", "context",
					"net/...", "os/...", "io/...", "log/...", "sync/...",
				},
				decidesOnly,
			},
		},
		NeverUses: []NameBan{
			{"./internal/contract/admin", "Client", decidesOnly},
			{"./internal/trust/pki", "Open|Store", decidesOnly},
			{"github.com/robfig/cron/v3", "New", noClock},
			{"fmt", "(Print|Scan).*", decidesOnly},
			{"time", "Now|Since|Until|Sleep|After|AfterFunc|Tick|NewTicker|NewTimer|LoadLocation", noClock},
			{"k8s.io/apimachinery/pkg/apis/meta/v1", "Now|NowMicro", noClock},
		},
	},
	"internal/controller/configchannel/decision": {
		May: []string{"cmp", "fmt", "slices", "strings", "time", "unicode", "./api/v1", "./pkg/client",
			"./internal/controller/retry", "./internal/contract/remedy", "k8s.io/apimachinery/...", "k8s.io/utils/ptr"},
		NeverUses: []NameBan{{"./pkg/client", "Client|New", decidesOnly}, {"time", "Now|Since|Until|Sleep|After", noClock}},
	},
	"internal/controller/configchannel": {
		May: slices.Concat(configControllerRule.May,
			[]string{"./internal/controller/configchannel/decision", "./internal/document/filepatch"},
			[]string{"./internal/document/layered"}),
		Never: configControllerRule.Never,
	},
	"internal/controller/raftcluster": {
		May: slices.Concat([]string{"std", "./api/v1", "./internal/controller/raftcluster/resources",
			"./internal/contract/admin", "./internal/trust/pki", "./internal/controller/lease",
			"./internal/controller/raftcluster/declared", "./pkg/access", "./pkg/client",
			"./internal/controller/raftcluster/plan", "./internal/controller/raftcluster/silence", "./internal/trust/diskkey"},
			kubernetes, prometheus, goroutines),
		Never: []Ban{
			{slices.Concat(consensus, storePackages), remoteOnly},
			{badger, remoteOnly},
		},
	},
	"internal/controller/raftcluster/declared": {
		May: []string{"std", "./api/v1", "./internal/controller/raftcluster/plan", "./pkg/access", "./pkg/client",
			"k8s.io/apimachinery/pkg/api/resource"},
		Never: []Ban{{slices.Concat(consensus, storePackages, badger), remoteOnly}},
	},
	"internal/controller/retry": {
		May:       []string{"time", "./pkg/client"},
		NeverUses: []NameBan{{"./pkg/client", "Client|New", decidesOnly}, {"time", "Now|Since|Until|Sleep|After", noClock}},
	},
	"internal/controller/namespaces": {
		May: slices.Concat([]string{"std", "./api/v1"}, kubernetes),
	},
	"internal/controller/lease": {
		May: slices.Concat([]string{"std"}, kubernetes, goroutines),
	},
	"internal/crdschema": {
		May: []string{"std", "sigs.k8s.io/yaml"},
	},
	"internal/controller/raftcluster/silence": {
		May:   []string{"std", "./internal/contract/admin"},
		Never: []Ban{{kubernetes, "the benchmark of broken members runs it without Kubernetes"}},
	},
	"internal/controller/configsync": {
		May:   append([]string{"./internal/contract/syncwave"}, configControllerRule.May...),
		Never: configControllerRule.Never,
	},
	"internal/controller/configset": {
		May: slices.Concat(configControllerRule.May,
			[]string{"./internal/controller/retry", "./internal/contract/trialrule", "./internal/document/filepatch"}),
		Never: configControllerRule.Never,
	},
	"internal/controller/configexport": {
		May: append([]string{"./internal/controller/configexport/stamp", "./internal/controller/configexport/trial",
			"./internal/controller/configexport/copystate", "./internal/controller/configexport/verdict",
			"./internal/controller/configexport/podread"},
			configControllerRule.May...), Never: configControllerRule.Never,
	},
	"internal/controller/configexport/copystate": {
		May: []string{"cmp", "slices", "./api/v1"},
	},
	"internal/controller/configexport/verdict": {
		May: []string{"cmp", "fmt", "slices", "strings", "time", "./api/v1", "./pkg/client",
			"k8s.io/apimachinery/pkg/apis/meta/v1", "./internal/controller/configexport/trial"},
		NeverUses: []NameBan{{"./pkg/client", "Client|New", decidesOnly}, {"time", "Now|Since|Until", noClock}},
	},
	"internal/controller/configexport/podread": {
		May: []string{"slices", "time", "./api/v1", "k8s.io/api/core/v1",
			"./internal/controller/configexport/stamp", "./internal/controller/configexport/trial"},
		NeverUses: []NameBan{{"time", "Now|Since|Until", noClock}},
	},
	"internal/controller/configexport/stamp": {
		May: []string{"fmt", "strconv", "strings", "./api/v1", "k8s.io/api/core/v1"},
	},
	"internal/controller/configexport/trial": {
		May: []string{"cmp", "crypto/sha256", "encoding/json", "errors", "fmt", "maps", "path",
			"slices", "strconv", "strings", "time", "./api/v1", "./pkg/client",
			"./internal/controller/configexport/stamp", "./internal/contract/trialrule", "k8s.io/api/...",
			"k8s.io/apimachinery/pkg/api/...", "k8s.io/apimachinery/pkg/apis/meta/...",
			"k8s.io/apimachinery/pkg/util/intstr", "k8s.io/utils/ptr", "./internal/controller/retry"},
		Never: []Ban{{[]string{"k8s.io/client-go/...", "sigs.k8s.io/controller-runtime/...", "context"}, decidesOnly}},
		NeverUses: []NameBan{
			{"./pkg/client", "Client|New", decidesOnly},
			{"time", "Now|Since|Until|Sleep|After|AfterFunc|Tick|NewTicker|NewTimer", noClock},
			{"k8s.io/apimachinery/pkg/apis/meta/v1", "Now|NowMicro", noClock},
		},
	},
	"cmd/operator": {
		May: slices.Concat([]string{"std", "./internal/system/buildinfo", "./internal/controller/raftcluster", "./api/v1",
			"./internal/controller/namespaces", "./internal/controller/lease", "./internal/controller/raftcluster/resources",
			"./internal/controller/configsync", "./internal/controller/configset", "./internal/controller/configexport",
			"./internal/controller/configchannel", "golang.org/x/crypto/x509roots/fallback"}, kubernetes, commands, prometheus),
		Never: []Ban{{badger, remoteOnly}, {consensus, remoteOnly}},
	},
}
