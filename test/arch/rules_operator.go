package arch

import "slices"

// controlPlane has the rules for the operator's packages.
var controlPlane = Rules{
	"api/v1": {
		May: []string{"k8s.io/api/...", "k8s.io/apimachinery/..."},
		Never: []Ban{{
			[]string{"k8s.io/client-go/...", "sigs.k8s.io/controller-runtime/..."},
			"users of the resource types shouldn't have to build a controller",
		}},
	},
	"cmd/operator":       {May: slices.Concat(kubernetes, commands, prometheus)},
	"internal/crdschema": {May: []string{"sigs.k8s.io/yaml"}},
	"internal/controller/...": {
		May:   slices.Concat(kubernetes, prometheus, goroutines),
		Never: []Ban{{storePackages, remoteOnly}, {[]string{"./internal/controller/raftcluster/fixture"}, forTests}},
	},
	"internal/controller/raftcluster/silence": {
		Never: []Ban{{kubernetes, "the benchmark of broken members runs it without Kubernetes"}},
	},

	"internal/controller/raftcluster/declared": {
		Never: []Ban{{[]string{"k8s.io/client-go/...", "sigs.k8s.io/..."}, "it calls only the store"}},
	},

	// The remaining packages are pure decisions and builders.
	"internal/controller/raftcluster/resources": {
		Only: []string{
			"std", "./api/v1", "./internal/trust/pki", "k8s.io/api/...", "k8s.io/apimachinery/...",
			"k8s.io/utils/...", "sigs.k8s.io/yaml",
		},
		Never: []Ban{
			{
				[]string{"k8s.io/client-go/...", "sigs.k8s.io/controller-runtime/..."},
				"builders are pure: the same spec gives the same objects, and package raftcluster sends them",
			},
			{[]string{"context", "time"}, "builders are pure: nothing in an object depends on when it was built"},
		},
	},
	"internal/controller/raftcluster/plan": {
		Only: slices.Concat(contract, []string{
			"bytes", "cmp", "crypto/sha256", "encoding/hex", "encoding/json", "errors", "fmt", "maps", "reflect",
			"slices", "strconv", "strings", "time",
			"./api/v1", "./internal/controller/raftcluster/resources", "./internal/trust/pki",
			"k8s.io/api/...", "k8s.io/apimachinery/pkg/api/...", "k8s.io/apimachinery/pkg/apis/meta/...",
			"k8s.io/apimachinery/pkg/runtime", "k8s.io/apimachinery/pkg/types", "k8s.io/apimachinery/pkg/labels",
			"k8s.io/apimachinery/pkg/util/version", "k8s.io/utils/ptr", "github.com/robfig/cron/v3",
		}),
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
		Only: []string{"cmp", "fmt", "slices", "strings", "time", "unicode", "./api/v1", "./pkg/client",
			"./internal/controller/retry", "./internal/contract/...", "k8s.io/apimachinery/...", "k8s.io/utils/ptr"},
		NeverUses: []NameBan{{"./pkg/client", "Client|New", decidesOnly}, {"time", "Now|Since|Until|Sleep|After", noClock}},
	},
	"internal/controller/retry": {
		Only:      []string{"time", "./pkg/client"},
		NeverUses: []NameBan{{"./pkg/client", "Client|New", decidesOnly}, {"time", "Now|Since|Until|Sleep|After", noClock}},
	},
	"internal/controller/configexport/copystate": {
		Only: []string{"cmp", "slices", "./api/v1"},
	},
	"internal/controller/configexport/verdict": {
		Only: []string{"cmp", "fmt", "slices", "strings", "time", "./api/v1", "./pkg/client",
			"k8s.io/apimachinery/pkg/apis/meta/v1", "./internal/controller/configexport/trial"},
		NeverUses: []NameBan{{"./pkg/client", "Client|New", decidesOnly}, {"time", "Now|Since|Until", noClock}},
	},
	"internal/controller/configexport/podread": {
		Only: []string{"slices", "time", "./api/v1", "k8s.io/api/core/v1", "./internal/contract/exportmeta",
			"./internal/controller/configexport/stamp", "./internal/controller/configexport/trial"},
		NeverUses: []NameBan{{"time", "Now|Since|Until", noClock}},
	},
	"internal/controller/configexport/stamp": {
		Only: []string{"fmt", "strconv", "strings", "./api/v1", "./internal/contract/exportmeta", "k8s.io/api/core/v1"},
	},
	"internal/controller/configexport/trial": {
		Only: []string{"cmp", "crypto/sha256", "encoding/json", "errors", "fmt", "maps", "path",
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
}
