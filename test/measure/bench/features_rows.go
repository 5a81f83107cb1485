package main

import (
	"context"
	"iter"
	"net/http"

	goclient "github.com/conclave-dev/conclave/pkg/client"
)

// A feature is one use of the product through one interface. run returns the resources that the client has used.
type feature struct {
	via, title string
	run        func(context.Context, *featureRun) (usage, error)
}

// features run in order, so a row sees the writes of the earlier ones. writeFeatureInput describes the files.
var features = []feature{
	commandRow("import new files", "import bench stored"),
	commandRow("set a schema", "schema set bench large/base/app.yaml schema.json"),
	httpRow("save a release", "PUT /v1/releases/bench/first", `{"prefix": "files/"}`, http.StatusCreated),
	httpRow("create a channel", "PUT /v1/channels/bench/files",
		`{"prefix": "files/", "layers": ["files/base/", "files/prod/"]}`, http.StatusOK),
	httpRow("create a channel of a large file", "PUT /v1/channels/bench/large",
		`{"prefix": "large/", "layers": ["large/base/", "large/prod/"]}`, http.StatusOK),
	httpRow("start a rollout", "POST /v1/rollouts/bench/files", `{"action": "start", "now": true}`, http.StatusOK),
	httpRow("start a rollout of a large file", "POST /v1/rollouts/bench/large",
		`{"action": "start", "now": true}`, http.StatusOK),

	commandRow("check the syntax", "check bench changed --prefix files/base/ --syntax-only"),
	commandRow("check unchanged files", "check bench stored --prune"),
	commandRow("check changed files", "check bench changed --prefix files/base/"),
	commandRow("check new pairs", "check bench more-pairs --prefix pairs/"),
	commandRow("check a large file", "check bench large --prefix large/base/"),
	commandRow("diff two layers", "diff bench --from-layer files/prod/ --to-layer files/staging/"),
	commandRow("diff a large file", "diff bench --from-layer large/prod/ --to-layer large/staging/"),
	commandRow("list", "list bench"),
	commandRow("export", "export bench"),
	commandRow("search", "search internal"),
	commandRow("render a large file", "render bench --channel large --key app.yaml"),
	refusalRow("refuse a broken file", "put bench large/staging/app.yaml broken.yaml", "doesn't parse"),
	refusalRow("refuse lost sections", "put bench large/prod/app.yaml bare.yaml", "lose the section"),
	refusalRow("refuse a merged file by its schema", "put bench large/prod/app.yaml no-pool.yaml", "schema"),
	refusalRow("refuse misspelled keywords", "schema set bench other/ typo.json", "requierd"),
	refusalRow("refuse many files", "import bench bare --prefix files/prod/ --in-batches", "lose the section"),
	refusalRow("check many refused files", "check bench bare --prefix files/prod/", "lose the section"),

	httpRow("list with values", "GET /v1/keys/bench?values=1&limit=1000", "", http.StatusOK),
	httpRow("search in vain", "GET /v1/keys/bench?search=absent", "", http.StatusOK),
	httpRow("render layers as JSON", "GET /v1/render/bench?prefix=files/base/&overlay=files/staging/", "", http.StatusOK),
	httpRow("render a tree", "GET /v1/render/bench?prefix=files/base/&overlay=files/staging/&format=tree", "",
		http.StatusOK),

	agentRow("write a tree", "tree", "--prefix files/prod/ --to-dir $DIR/tree", "tree/svc0.yaml"),
	agentUpdateRow("change one file of the tree", "tree", "files/prod/svc0.yaml", "tree/svc0.yaml"),
	agentRow("run a template", "text", "--prefix files/staging/ --template $DIR/template --to $DIR/text", "text"),
	agentUpdateRow("change one value of the template", "text", "files/staging/svc0.yaml", "text"),
	agentRow("write a large file", "web", "--channel large --key app.yaml --to $DIR/app.yaml", "app.yaml"),
	commandRow("explain a reader", "explain reader/web"),

	commandRow("import changed files", "import bench changed --prefix files/base/ --in-batches"),
	commandRow("put a large file", "put bench large/base/app.yaml large/app.yaml"),
	commandRow("diff two revisions", "diff bench --from-release first"),
	commandRow("preview a rollout", "rollout start bench files --dry-run"),
	commandRow("preview a rollback", "rollback bench --to-release first --dry-run"),

	consoleRow("the fields of a large file", "POST /v1/fields/bench",
		`{"layers": ["large/base/", "large/prod/"], "keys": [{"name": "app.yaml", "fields": true}]}`),
	consoleRow("find the pairs", "GET /v1/pairs/bench?prefix=pairs/base/&overlay=pairs/prod/", ""),
	consoleRow("preview a rollout", "POST /v1/preview/bench", `{"channel": "files"}`),
	consoleRow("preview a rollout of a large file", "POST /v1/preview/bench", `{"channel": "large"}`),
	consoleRow("preview the tray", "POST /v1/preview/bench", "@requests/tray.json"),
	consoleRow("promote a field", "POST /v1/edit/bench", "@requests/promote.json"),
	consoleRow("undo a change of a file", "POST /v1/edit/bench", "@requests/undo.json"),
	consoleRow("list the folders", "GET /v1/keys/bench?prefix=files/&delimiter=/", ""),
	consoleRow("search the values", "GET /v1/keys/bench?search=h1&values=1&times=1", ""),
	consoleRow("list the revisions", "GET /v1/revisions/bench", ""),
	consoleRow("show the activity", "GET /v1/activity", ""),
	consoleRow("look for withdrawn changes", "GET /v1/channels/bench/files?withdrawn=1", ""),
	consoleRow("list the channels", "GET /v1/channels?namespace=bench", ""),

	goRow("list all values", func(ctx context.Context, c *goclient.Client) error {
		return drain(c.Entries(ctx, namespace, goclient.ListOptions{Values: true}))
	}),
	goRow("diff two revisions", func(ctx context.Context, c *goclient.Client) error {
		return drain(c.Diff(ctx, namespace, goclient.DiffOptions{Prefix: "files/", FromRelease: "first"}))
	}),
	goRow("read a channel's tree", func(ctx context.Context, c *goclient.Client) error {
		tree, err := c.Render(ctx, namespace, goclient.RenderOptions{Channel: "files", Format: goclient.FormatTree})
		if err == nil {
			_, err = goclient.DecodeTree(tree.Bytes)
		}
		return err
	}),
	goRow("explain a large file", func(ctx context.Context, c *goclient.Client) error {
		_, err := c.Explain(ctx, namespace, goclient.RenderOptions{Channel: "large", Keys: goclient.Keys("app.yaml")})
		return err
	}),

	httpRow("start a second rollout", "POST /v1/rollouts/bench/files", `{"action": "start", "now": true}`, http.StatusOK),
	commandRow("undo a rollout", "rollout undo bench files"),
	refusalRow("refuse a start of undone changes", "rollout start bench files", "undone"),
	commandRow("force many refused files", "import bench bare --prefix files/prod/ --force --in-batches"),
	refusalRow("refuse a start with lost sections", "rollout start bench files", "lose the section"),
	commandRow("rename the files of a layer", "import bench renamed --prefix files/prod/ --prune --in-batches"),
	refusalRow("refuse a start with renamed files", "rollout start bench files", "rename it"),
}

func drain[T any](all iter.Seq2[T, error]) error {
	for _, err := range all {
		if err != nil {
			return err
		}
	}
	return nil
}
