package cli

import (
	"fmt"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/commits"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// TestConfigSetAgreesWithCheckOnRandomChanges, in package configsync, deploys such changes with a ConfigSet.
func TestCheckAgreesWithTheNodeOnRandomChanges(t *testing.T) {
	seeds := tier.ShortSize(2, tier.Size(4, 100))
	refused, accepted := 0, 0
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			files := map[string]string{"base/app.yaml": gateBase, "staging/app.yaml": gateProd, "prod/app.yaml": gateProd}
			g := newEnvironments(t, files)
			g.want("schema set shop app/base/app.yaml -", gateSchema, 0, "")
			save := func(files map[string]string) {
				g.check(os.RemoveAll("config"))
				g.saveConfig(files)
			}
			start := func(channel, flags string) bool {
				return g.run("rollout start shop "+channel+" --now"+flags, "").status == exitOK
			}
			for step := range 12 {
				if !start("staging", "") || !start("prod", "") {
					t.Fatalf("step %d: the accepted files %q don't roll out", step, files)
				}
				next := commits.RandomChange(r, files, step)
				save(next)
				predicted, asApp := g.run("check"+gateFlags, ""), g.run("check"+gateFlags+asAppUser, "")
				dryRun := g.run("import"+gateFlags+" --dry-run", "") // The console asks the same route.
				written := g.run("import"+gateFlags+" --yes", "")
				passes := written.status == exitOK && start("staging", " --dry-run") && start("prod", " --dry-run")
				if passes != (predicted.status == exitOK) || asApp.status != predicted.status || dryRun.status != written.status {
					t.Fatalf("from %q\nto %q\nthe node's verdict is %v, after the import %+v and its dry run %+v\ncheck: %+v\nas app: %+v",
						files, next, passes, written, dryRun, predicted, asApp)
				}
				if passes {
					files = next
					accepted++
					continue
				}
				refused++
				save(files)
				g.want("import"+gateFlags+" --yes --force", "", exitOK, "")
			}
		})
	}
	if refused == 0 || accepted == 0 {
		t.Errorf("%d changes were refused and %d accepted, want some of each", refused, accepted)
	}
}
