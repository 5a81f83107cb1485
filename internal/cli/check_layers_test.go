package cli

import (
	"fmt"
	"strings"
	"testing"
)

func TestCheckComparesAChannelsLayersWithTheStore(t *testing.T) {
	g := newGate(t)
	g.want("rollout start shop prod", "", 0, "")
	for _, c := range []struct {
		layers, prodFile string
		status           int
		says             string
	}{
		{layers: "app/base/", prodFile: gateProd, status: exitOK, says: `to ["app/base/"]; check the merged files`},
		{layers: "app/prod", prodFile: gateProd, status: exitOK, says: `to ["app/prod/"]; check the merged files`},
		{layers: "app/base/, app/staging/", prodFile: gateProd, status: exitOK, says: "changes its layers"},
		{layers: "app/prod/, app/base/", prodFile: gateProd, status: exitUsage, says: `layer "app/base/" is last`},
		{layers: "app/base/", prodFile: "# On purpose.\n", status: exitOK, says: "ConfigChannel prod changes its layers"},
		{layers: "app/base, app/prod", prodFile: gateProd, status: exitOK, says: "valid"},
	} {
		data := fmt.Sprintf(`prefix: app/, data: {base/app.yaml: %q, staging/app.yaml: "db: {pool: 2}", prod/app.yaml: %q}`,
			gateBase, c.prodFile)
		channel := "---\n{apiVersion: conclave.dev/v1, kind: ConfigChannel, metadata: {name: prod}, " +
			"spec: {cluster: {name: cfg}, namespace: shop, prefix: app/, layers: [" + c.layers + "]}}\n"
		got := g.want("check shop -"+asAppUser, shopResource("ConfigSet", data)+channel, c.status, c.says)
		if c.says == "valid" && strings.Contains(got.err, "changes its layers") {
			t.Errorf("check of the layers [%s] printed %q, want no change of layers", c.layers, got.err)
		}
	}
}

func TestGateFailsIfANewOverlayMissesItsBaseBySpelling(t *testing.T) {
	for name, status := range map[string]int{
		"log.yml": exitUsage, "Log.yaml": exitUsage, "LOG.YML": exitUsage, "log.yaml": exitOK, "audit.yaml": exitOK,
	} {
		g := newGate(t)
		g.saveConfig(map[string]string{"base/log.yaml": "level: debug\n", "prod/" + name: "level: warn\n"})
		says := ""
		if status != exitOK {
			says = "config/prod/" + name + `: the file isn't merged with "app/base/log.yaml"`
		}
		g.wantGate(status, says)
	}
}
