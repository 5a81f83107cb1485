package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/test/harness/tier"
	wide "github.com/conclave-dev/conclave/test/harness/widestore"
)

// A costRow is a small command, and what its cost may grow with. That cost includes the member's. In the line and the
// input, $N is the number of the round, and $REV and $PREV are the store's revision and the one before.
// widestore.Store describes the store. The folder all/ has an export of the whole namespace.
type costRow struct {
	growsWith wide.Dimension
	line, in  string
}

const (
	// After a write, a command searches the history for the withdrawn changes of each channel that has the key.
	costOfWrite = wide.History
	// A command that compares layers lists their keys, and the channels.
	costOfLayers = wide.Keys | wide.History
)

// costRows run in order.
var costRows = []costRow{
	{wide.Nothing, "get shop misc/a", ""},
	{costOfWrite, "put shop misc/new --value $N", ""},
	{costOfWrite, "delete shop misc/new", ""},
	{costOfLayers, "put shop shops/7/app.yaml -", "pool: 1$N"},
	{costOfLayers, `patch shop shops/7/app.yaml - --if-match '*'`, `{"pool": 2$N, "absent": null}`},
	{costOfLayers, "edit shop shops/7/app.yaml", ""},
	{costOfLayers, "txn shop -", `{"then": [{"op": "put", "key": "shops/7/app.yaml", "text": "pool: 3$N"}]}`},
	{costOfLayers, "revert shop $REV --yes", ""},
	{costOfLayers, "rollback shop --to $PREV --yes", ""},
	{costOfLayers, "put shop base/app.yaml -", "pool: 1$N"},
	{costOfLayers, "import shop -", `{"key": "shops/7/app.yaml", "text": "pool: 4$N"}`},
	{costOfLayers, "import shop -", `{"key": "base/app.yaml", "text": "pool: 2$N"}`},
	{costOfLayers, "check shop all/shops/7 --prefix shops/7/", ""},
	{costOfLayers, "check shop all --prune", ""},
	{costOfLayers, "import shop all --dry-run", ""},
	{wide.Nothing, "export shop --prefix misc/", ""},
	{wide.Nothing, "list shop --prefix misc/", ""},
	{wide.Namespaces, "list", ""},
	{wide.Keys | wide.Channels | wide.Namespaces, "search staging", ""},
	{wide.Nothing, "history shop misc/a", ""},
	{wide.Nothing, "log shop --from $PREV", ""},
	{wide.Nothing, "watch shop --prefix misc/ --initial", ""},
	{wide.Nothing, "diff shop --from $PREV", ""},
	{wide.Keys, "diff shop --from-layer prod/ --to-layer staging/", ""},
	{wide.Keys, "diff shop --from-channel prod --to-channel staging", ""},
	{wide.Nothing, "render shop --channel prod --key app.yaml", ""},
	{wide.Nothing, "agent shop --channel prod --key app.yaml --to app.yaml --once", ""},

	{wide.Nothing, "release create shop new --prefix misc/", ""},
	{wide.Releases | wide.Channels, "release list shop", ""},
	{wide.Releases | wide.Channels, "release prune shop --dry-run", ""},
	{wide.Nothing, "release delete shop new", ""},
	{wide.Nothing, "channel set shop new --prefix misc/", ""},
	{wide.Nothing, "channel get shop new", ""},
	{wide.Nothing, "channel delete shop new", ""},
	{wide.Keys | wide.Channels, "channel list shop", ""},
	{wide.Channels | wide.Namespaces, "channel list", ""},
	{costOfLayers, "rollout start shop prod --dry-run", ""},
	{costOfLayers, "rollout start shop prod --no-wait", ""},
	{wide.Keys | wide.Readers, "rollout status shop prod", ""},
	{wide.Readers, "readers list shop", ""},
	{costOfLayers, "rollout withdraw shop prod", ""},
	{costOfLayers, "put shop base/app.yaml -", "pool: 3$N"},
	{costOfLayers, "rollout start shop staging --no-wait", ""},
	{wide.History, "rollout promote shop staging", ""},
	{wide.Nothing, "rollout wait shop staging", ""},
	{costOfLayers, "rollout undo shop staging", ""},

	{wide.Nothing, "schema set shop misc/b -", `{"title": "$N"}`},
	{wide.Nothing, "schema get shop misc/b", ""},
	{wide.Schemas, "schema list shop", ""},
	{wide.Nothing, "schema delete shop misc/b", ""},
	{wide.Nothing, "settings set shop --quota 10$NMiB", ""},
	{wide.Nothing, "settings get shop", ""},
	{wide.Nothing, "settings reset shop", ""},
	{wide.Nothing, "usage shop", ""},
	{wide.Namespaces, "usage", ""},
	{wide.Nothing, "status", ""},
	{wide.Nothing, "put other a --value $N", ""},
	{wide.Nothing, "purge other --yes", ""},

	{wide.Nothing, "whoami shop", ""},
	{wide.Nothing, "can-i read shop misc/a", ""},
	{wide.Rules, "access get shop", ""},
	{wide.Nothing, "access set other -", `{"auditReads": true}`},
	{wide.Nothing, "access edit other", ""},
	{wide.Nothing, "access mode other enforced", ""},
	{wide.Nothing, "access sensitive add other secrets/", ""},
	{wide.Nothing, "access sensitive list other", ""},
	{wide.Nothing, "access sensitive remove other secrets/", ""},
	{wide.Nothing, "access delete other", ""},
	{wide.Nothing, "access token create ci", ""},
	{wide.Nothing, "access token list", ""},
	{wide.Nothing, "access token delete ci", ""},
	{wide.Nothing, "access revoke user:u$N", ""},
}

// withoutCostRow says why a command, or a group of commands, has no row.
var withoutCostRow = map[string]string{
	"backup":          "it reads or writes a whole store, through the admin port",
	"members":         "it uses only the admin port",
	"console":         "it passes on the requests of others",
	"consul":          "it passes on the requests of others",
	"rollout approve": "it needs a second person, and makes the requests of rollout promote",
	"readers wait":    "it repeats the request of readers list",
	"access suggest":  "its work follows the audit log",
	"explain":         "it limits its search of history, and has a benchmark of its own",
	"wait":            "it asks only Kubernetes",
	"protect":         "it asks no store",
	"readers leave":   "it asks no store",
	"context":         "it asks no store",
	"login":           "it asks only for the provider's address",
	"logout":          "it asks no store",
	"version":         "it asks no store",
}

func TestEveryCommandHasACostRow(t *testing.T) {
	var visit func(*cobra.Command)
	visit = func(c *cobra.Command) {
		_, name, _ := strings.Cut(c.CommandPath(), " ")
		if withoutCostRow[name] != "" || c.Hidden {
			return
		}
		runsIt := func(row costRow) bool { return strings.HasPrefix(row.line+" ", name+" ") }
		if c.Runnable() && !c.HasSubCommands() && !slices.ContainsFunc(costRows, runsIt) {
			t.Errorf("the command %q has no row; add its smallest use to costRows", name)
		}
		for _, child := range c.Commands() {
			visit(child)
		}
	}
	visit(rootCommand(&command.Env{Program: new(apiFixture).program("", io.Discard, io.Discard)}))
}

func TestCostOfCommandsInAWideStore(t *testing.T) {
	tier.Long(t)
	var steps []wide.Step
	for _, row := range costRows {
		steps = append(steps, wide.Step{Name: fmt.Sprintf("%s %.30s", row.line, row.in), GrowsWith: row.growsWith})
	}
	wide.Check(t, steps, 64<<10, func(t *testing.T, store *wide.Store) func(int, wide.Measure) {
		t.Chdir(t.TempDir())
		g := &apiFixture{t: t, env: map[string]string{
			"CONCLAVE_ENDPOINT": store.URL, "CONCLAVE_CLIENT_TOKEN": store.Token, "EDITOR": "./editor",
		}}
		g.save("editor", "#!/bin/sh\nprintf '\\n# edited\\n' >>\"$1\"\n")
		return func(round int, measure wide.Measure) {
			g.check(os.RemoveAll("all"))
			g.runCostRow(costRow{line: "export shop --format directory --to all"})
			for i, row := range costRows {
				fill := strings.NewReplacer(
					"$N", fmt.Sprint(round), "$REV", fmt.Sprint(store.Revision()), "$PREV", fmt.Sprint(store.Revision()-1))
				row.line, row.in = fill.Replace(row.line), fill.Replace(row.in)
				measure(i, func() { g.runCostRow(row) })
			}
		}
	})
}

func (g *apiFixture) runCostRow(row costRow) {
	ctx, cancel := context.WithCancel(g.t.Context())
	defer cancel()
	out := io.Discard
	if strings.HasPrefix(row.line, "watch") {
		out = cancelingWriter(cancel)
	}
	var stderr bytes.Buffer
	if status := run(ctx, g.program(row.in, out, &stderr), words(row.line)); status != exitOK {
		g.t.Errorf("%s: status %d, want 0: %.500s", row.line, status, &stderr)
	}
}

// cancelingWriter ends a command at its first output.
type cancelingWriter context.CancelFunc

func (cancel cancelingWriter) Write(p []byte) (int, error) {
	cancel()
	return len(p), nil
}
