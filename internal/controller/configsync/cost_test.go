package configsync_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/conclave-dev/conclave/internal/controller/configchannel"
	"github.com/conclave-dev/conclave/internal/controller/configexport"
	"github.com/conclave-dev/conclave/internal/controller/configset"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/tier"
	wide "github.com/conclave-dev/conclave/test/harness/widestore"
)

// A costRow is a small change, and the resource that the operator then reconciles until it has a reason. The cost
// includes the member's. In the spec and the requests, $N is the number of the round.
// widestore.Store describes the store.
type costRow struct {
	growsWith          wide.Dimension
	kind, name, reason string
	// spec, unless empty, is applied. Each request has a line and a body.
	spec     string
	requests [][2]string
}

// A ConfigChannel reads the keys of its layers, and a start searches the history for withdrawn changes.
const costOfRollout = wide.Keys | wide.History

// costRows run in order.
var costRows = []costRow{
	{wide.Channels, "ConfigSet", "region", "Synced", `namespace: shop, prefix: region/, data: {app.yaml: "pool: 1$N"}`, nil},
	{wide.Nothing, "ConfigSet", "region", "Synced", "", nil},
	{costOfRollout, "ConfigChannel", "region", "Synced|Progressing", `namespace: shop, prefix: "", layers: [base/, region/], after: staging`, [][2]string{
		{"PUT /v1/kv/shop/base/app.yaml", `{"pool": 2$N}`},
		{"POST /v1/rollouts/shop/staging", `{"action": "start", "now": true}`},
	}},
	{wide.Nothing, "ConfigExport", "released", "Synced", "source: {namespace: shop, channel: region, keys: [app.yaml]}", [][2]string{
		{"POST /v1/rollouts/shop/region", `{"action": "start", "now": true}`},
	}},
	{wide.Nothing, "ConfigExport", "released", "Synced", "", nil},
	{wide.Keys, "ConfigChannel", "region", "Synced", "", nil},
	{wide.Nothing, "ConfigExport", "live", "Synced", "source: {namespace: shop, prefix: region/}", nil},
	// An earlier row has given staging a new stable release.
	{wide.Channels, "ConfigSet", "importer", "Synced",
		"namespace: shop, prefix: copies/, imports: [{namespace: shop, channel: staging, keys: [app.yaml]}]", nil},
	{wide.Nothing, "ConfigSet", "importer", "Synced", "", nil},
}

func TestCostOfReconcilesInAWideStore(t *testing.T) {
	tier.Long(t)
	k := sharedKube(t)
	var steps []wide.Step
	for _, row := range costRows {
		name := fmt.Sprintf("%s %s {%s}", row.kind, row.name, row.spec)
		steps = append(steps, wide.Step{Name: name, GrowsWith: row.growsWith})
	}
	wide.Check(t, steps, 128<<10, func(t *testing.T, store *wide.Store) func(int, wide.Measure) {
		s := k.emptyFixture(t)
		reconcilers := s.operateManually(store)
		return func(round int, measure wide.Measure) {
			fill := strings.NewReplacer("$N", fmt.Sprint(round)).Replace
			for i, row := range costRows {
				for _, request := range row.requests {
					store.Send(request[0], fill(request[1]))
				}
				if row.spec != "" {
					s.apply(s.home, s.manifest(row.kind, row.name, fill(row.spec)))
				}
				reconcile := func() string {
					reason, err := reconcilers[strings.ToLower(row.kind)+"s"](t.Context(), row.name)
					if err == nil && reason != "" && strings.Contains(row.reason, reason) {
						return "done"
					}
					return fmt.Sprintf("%s %s: %s, %v", row.kind, row.name, reason, err)
				}
				measure(i, func() { eventually(t, "done", reconcile) })
			}
		}
	})
}

// operateManually starts the operator for a store. It returns a function for each kind that reconciles one resource in
// the cluster's namespace, where nothing else does.
func (s *fixture) operateManually(store *wide.Store) map[string]func(context.Context, string) (string, error) {
	s.allow(`["*"]`)
	document := new(access.Document)
	must(s.t, json.Unmarshal([]byte(store.Send("GET /v1/access/shop", "")), document))
	who := []string{"configsets:" + s.home, "configchannels:" + s.home, "configexports:" + s.home}
	document.Rules = append(document.Rules,
		access.Rule{Who: who, May: []access.Right{access.Read, access.Write}, Keys: []string{""}})
	rules, err := json.Marshal(document)
	must(s.t, err)
	store.Send("PUT /v1/access/shop", string(rules))
	s.apply(s.home, fmt.Sprintf(`{apiVersion: v1, kind: Secret, stringData: {token: %s}, metadata: {name: cfg-operator,
		ownerReferences: [{apiVersion: conclave.dev/v1, kind: RaftCluster, name: cfg, uid: %s, controller: true}]}}`,
		wide.OperatorToken, s.cluster.GetUID()))
	s.patchStatus(s.cluster, `{"clusterID": "1", "endpoint": "http://cfg", "store": {"featureLevel": 9}}`)
	options := configsync.Options{Namespaces: []string{s.home}, Period: slow, Controllers: new(configsync.Controllers)}
	options.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, strings.TrimPrefix(store.URL, "http://"))
	}
	mgr, err := ctrl.NewManager(s.env.Config, ctrl.Options{
		Cache: raftcluster.CacheOptions(options.Namespaces), Client: raftcluster.ClientOptions(),
		Metrics:    server.Options{BindAddress: "0"},
		Controller: config.Controller{SkipNameValidation: new(true)},
	})
	must(s.t, err)
	must(s.t, errors.Join(configset.Setup(mgr, options), configexport.Setup(mgr, options, false),
		configchannel.Setup(mgr, options, configchannel.PrometheusOptions{})))
	s.run(mgr)
	reconcilers := map[string]func(context.Context, string) (string, error){}
	for _, plural := range []string{access.ConfigSets, access.ConfigChannels, access.ConfigExports} {
		eventually(s.t, "true", func() string {
			reconcilers[plural] = options.Controllers.TakeOver(plural, s.home)
			return fmt.Sprint(reconcilers[plural] != nil)
		})
	}
	return reconcilers
}
