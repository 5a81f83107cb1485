package main

import (
	"context"
	"iter"
	"net/http"

	goclient "github.com/conclave-dev/conclave/pkg/client"
)

// A feature is one use of the product through one interface. run returns what the client has used.
type feature struct {
	via, title string
	run        func(context.Context, *featureRun) (usage, error)
}

const exitRefused = 2

// features run in order, so a row sees the writes of the earlier ones. writeFeatureInput describes the files.
var features = []feature{
	commandRow("import new files", "import bench stored", 0),
	commandRow("set a schema", "schema set bench large/base/app.yaml schema.json", 0),
	httpRow("save a release", "PUT /v1/releases/bench/first", `{"prefix": "files/"}`, http.StatusCreated),
	httpRow("create a channel", "PUT /v1/channels/bench/files",
		`{"prefix": "files/", "layers": ["files/base/", "files/prod/"]}`, http.StatusOK),
	httpRow("create a channel of a large file", "PUT /v1/channels/bench/large",
		`{"prefix": "large/", "layers": ["large/base/", "large/prod/"]}`, http.StatusOK),
	httpRow("start a rollout", "POST /v1/rollouts/bench/files", `{"action": "start", "now": true}`, http.StatusOK),
	httpRow("start a rollout of a large file", "POST /v1/rollouts/bench/large",
		`{"action": "start", "now": true}`, http.StatusOK),

	commandRow("check the syntax", "check bench changed --prefix files/base/ --syntax-only", 0),
	commandRow("check unchanged files", "check bench stored --prune", 0),
	commandRow("check changed files", "check bench changed --prefix files/base/", 0),
	commandRow("check new pairs", "check bench more-pairs --prefix pairs/", 0),
	commandRow("check a large file", "check bench large --prefix large/base/", 0),
	commandRow("diff two layers", "diff bench --from-layer files/prod/ --to-layer files/staging/", 0),
	commandRow("diff a large file", "diff bench --from-layer large/prod/ --to-layer large/staging/", 0),
	commandRow("list", "list bench", 0),
	commandRow("export", "export bench", 0),
	commandRow("search", "search internal", 0),
	commandRow("render a large file", "render bench --channel large --key app.yaml", 0),
	commandRow("refuse a broken file", "put bench large/staging/app.yaml broken.yaml", exitRefused),
	commandRow("refuse lost sections", "put bench large/prod/app.yaml bare.yaml", exitRefused),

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
	commandRow("explain a reader", "explain reader/web", 0),

	commandRow("import changed files", "import bench changed --prefix files/base/", 0),
	commandRow("put a large file", "put bench large/base/app.yaml large/app.yaml", 0),
	commandRow("diff two revisions", "diff bench --from-release first", 0),
	commandRow("preview a rollout", "rollout start bench files --dry-run", 0),
	commandRow("preview a rollback", "rollback bench --to-release first --dry-run", 0),

	consoleRow("the fields of a large file", "POST /v1/fields/bench",
		`{"layers": ["large/base/", "large/prod/"], "keys": [{"name": "app.yaml", "fields": true}]}`),
	consoleRow("find the pairs", "GET /v1/pairs/bench?prefix=pairs/base/&overlay=pairs/prod/", ""),
	consoleRow("preview a rollout", "POST /v1/preview/bench", `{"channel": "files"}`),
	consoleRow("preview a rollout of a large file", "POST /v1/preview/bench", `{"channel": "large"}`),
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
}

func drain[T any](all iter.Seq2[T, error]) error {
	for _, err := range all {
		if err != nil {
			return err
		}
	}
	return nil
}
