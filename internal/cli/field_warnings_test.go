package cli

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// The table's changes also run through the console, in test/e2e/console/warnings.test.js, and through a ConfigSet, in
// internal/controller/configsync/warnings_test.go.
const fieldWarningsTable = "../document/layered/testdata/field_warnings.json"

// fieldChange is a row of that table. The channel prod has the layers base/, eu/ and prod/.
type fieldChange struct {
	Name   string
	Before map[string]string
	// After has nil for a deleted key.
	After map[string]*string
	// Patch makes the same change as a merge patch, if one can.
	Patch string
	// CheckSays is a part of the error that check has instead of the warning, if any.
	CheckSays string
	// OwnWords has a part of the only warning of each command that words it differently.
	OwnWords map[string]string
	Want     []string
}

// changeShape says which changes a way to write can make.
type changeShape int

const (
	anyChange changeShape = iota
	onePut
	onePatch
	oneDelete
)

// writeWay is a command line, or a request with its body. Both may have the variables of prepare.
type writeWay struct {
	shape changeShape
	// command starts with the command's name. route is an operation of the OpenAPI document.
	command, route, body string
	// isPlain is set for a real request without Prefer, which gets no field warnings.
	isPlain bool
}

const (
	keyRoute      = "/v1/kv/{namespace}/{key}"
	revertRoute   = "POST /v1/revert/{namespace}"
	rollbackRoute = "POST /v1/rollback/{namespace}"
)

var writeWays = []writeWay{
	{shape: onePut, command: "put $NS $KEY config/$KEY"},
	{shape: onePut, command: "put $NS $KEY config/$KEY --dry-run"},
	{shape: onePut, command: "edit $NS $KEY"},
	{shape: onePatch, command: "patch $NS $KEY patch.json --if-match '*'"},
	{shape: onePatch, command: "patch $NS $KEY patch.json --if-match '*' --dry-run"},
	{shape: oneDelete, command: "delete $NS $KEY"},
	{command: "txn $NS txn.json"},
	{command: "txn $NS txn.json --dry-run"},
	{command: "txn $NS else.json --dry-run"},
	{command: "revert $NS $UNDO --yes"},
	{command: "revert $NS $UNDO --dry-run"},
	{command: "rollback $NS --to $GOAL --yes"},
	{command: "rollback $NS --to $GOAL --dry-run"},
	{command: "import $NS config --prune --yes"},
	{command: "import $NS config --prune --yes --atomic"},
	{command: "import $NS config --prune --dry-run"},
	{command: "check $NS config --prune"},
	{shape: onePut, route: "PUT " + keyRoute, body: "$VALUE"},
	{shape: onePut, route: "PUT " + keyRoute, body: "$VALUE", isPlain: true},
	{shape: onePut, route: "PUT " + keyRoute + "?dry-run=1", body: "$VALUE"},
	{shape: onePatch, route: "PATCH " + keyRoute, body: "$PATCH"},
	{shape: onePatch, route: "PATCH " + keyRoute + "?dry-run=1", body: "$PATCH"},
	{shape: oneDelete, route: "DELETE " + keyRoute},
	{route: "POST /v1/txn", body: `{"namespace": "$NS", "then": $OPERATIONS}`},
	{route: "POST /v1/txn", body: `{"namespace": "$NS", "then": $OPERATIONS}`, isPlain: true},
	{route: "POST /v1/check", body: `{"namespace": "$NS", "then": $OPERATIONS}`},
	{route: revertRoute, body: `{"revision": $UNDO}`},
	{route: revertRoute + "?dry-run=1", body: `{"revision": $UNDO}`},
	{route: rollbackRoute, body: `{"to": $GOAL}`},
	{route: rollbackRoute + "?dry-run=1", body: `{"to": $GOAL}`},
}

func TestEveryWayToWriteGivesTheSameFieldWarnings(t *testing.T) {
	tier.Long(t)
	text, err := os.ReadFile(fieldWarningsTable)
	var changes []fieldChange
	if err != nil || json.Unmarshal(text, &changes) != nil || len(changes) == 0 {
		t.Fatalf("can't read the changes of %s: %v", fieldWarningsTable, err)
	}
	for _, change := range changes {
		t.Run(change.Name, func(t *testing.T) {
			g := newAPIFixture(t)
			for i, way := range writeWays {
				if change.fits(way.shape) {
					g.wantFieldWarnings(way, change, g.prepare(fmt.Sprint("way", i), change))
				}
			}
		})
	}
}

func (g *apiFixture) wantFieldWarnings(way writeWay, change fieldChange, variables map[string]string) {
	expand := func(text string) string { return os.Expand(text, func(name string) string { return variables[name] }) }
	var got []string
	want := change.Want
	switch {
	case strings.HasPrefix(way.command, "check ") && change.CheckSays != "":
		g.want(expand(way.command), "", exitUsage, change.CheckSays)
		return
	case way.command != "":
		got = g.warningsOfCommand(expand(way.command))
		if part := change.OwnWords[strings.Fields(way.command)[0]]; part != "" {
			if len(got) != 1 || !strings.Contains(got[0], part) {
				g.t.Errorf("%s warns %q, want one warning with %q", way.command, got, part)
			}
			return
		}
	default:
		route := strings.NewReplacer("{namespace}", "$NS", "{key}", "$KEY").Replace(way.route)
		got = g.warningsOfRequest(expand(route), expand(way.body), way.isPlain)
	}
	if way.isPlain {
		want = nil
	}
	if !slices.Equal(got, want) {
		g.t.Errorf("%s%s warns %q, want %q", way.command, way.route, got, want)
	}
}

func (c fieldChange) fits(shape changeShape) bool {
	values := slices.Collect(maps.Values(c.After))
	switch shape {
	case onePut:
		return len(values) == 1 && values[0] != nil
	case onePatch:
		return c.Patch != ""
	case oneDelete:
		return len(values) == 1 && values[0] == nil
	default:
		return true
	}
}

// prepare fills a namespace with the files before a change, and the working directory with each form of the change. It
// returns the variables of a writeWay. The history has the changed files too, for revert and rollback.
func (g *apiFixture) prepare(namespace string, change fieldChange) map[string]string {
	variables := map[string]string{"NS": namespace, "PATCH": change.Patch}
	after := maps.Clone(change.Before)
	var operations []map[string]string
	for key, value := range change.After {
		variables["KEY"] = key
		if value == nil {
			delete(after, key)
			operations = append(operations, map[string]string{"op": "delete", "key": key})
			continue
		}
		after[key], variables["VALUE"] = *value, *value
		operations = append(operations,
			map[string]string{"op": "put", "key": key, "text": *value, "type": exchange.GuessType(key, nil)})
	}
	saveAll := func(files map[string]string) {
		g.check(os.RemoveAll("config"))
		g.saveConfig(files)
	}
	importAll := func(files map[string]string) string {
		saveAll(files)
		var summary struct{ Revision uint64 }
		out := g.want("import "+namespace+" config --prune --yes --output json", "", exitOK, "").out
		g.check(json.Unmarshal([]byte(out), &summary))
		return fmt.Sprint(summary.Revision)
	}
	variables["GOAL"] = importAll(after)
	variables["UNDO"] = importAll(change.Before)
	g.want("channel set "+namespace+" prod --layer base/ --layer eu/ --layer prod/", "", exitOK, "")

	saveAll(after)
	list, err := json.Marshal(operations)
	g.check(err)
	variables["OPERATIONS"] = string(list)
	g.save("txn.json", fmt.Sprintf(`{"then": %s}`, list))
	g.save("else.json", fmt.Sprintf(`{"if": [{"key": "absent", "version": 1}], "else": %s,
		"then": [{"op": "put", "key": %q, "text": "{}"}]}`, list, variables["KEY"]))
	g.save("patch.json", change.Patch)
	g.env["VISUAL"] = "cp " + filepath.Join("config", variables["KEY"])
	return variables
}

var (
	// importedFile matches the file with which import and check start a warning.
	importedFile = regexp.MustCompile(`^(?:config: )?config/([^,:]+)`)
	// otherWarning matches the warnings that only a check of all files gives.
	otherWarning = regexp.MustCompile(`would be deleted, so|layer "eu/"|no schema|No schema|differs from`)
)

// warningsOfCommand runs a command, which must succeed, and returns its warnings. They name keys instead of files.
func (g *apiFixture) warningsOfCommand(line string) (warnings []string) {
	result := g.want(line, "", exitOK, "")
	for text := range strings.Lines(result.err + result.out) {
		text, _ = strings.CutPrefix(strings.TrimSpace(text), "config: ")
		warning, isWarning := strings.CutPrefix(text, "warning: ")
		if isWarning && !otherWarning.MatchString(warning) {
			warnings = append(warnings, importedFile.ReplaceAllString(warning, `key "$1"`))
		}
	}
	if strings.Contains(result.out, ": field ") || strings.Contains(result.out, ": the file ") {
		g.t.Errorf("%s prints %q, want field warnings only on standard error", line, result.out)
	}
	return warnings
}

// warningsOfRequest sends a request as curl does, and returns the warnings in its headers and findings. Only a real
// write asks for them.
func (g *apiFixture) warningsOfRequest(route, body string, isPlain bool) []string {
	method, path, _ := strings.Cut(route, " ")
	request, err := http.NewRequestWithContext(g.t.Context(), method, g.server.URL+path, strings.NewReader(body))
	g.check(err)
	request.Header.Set("User-Agent", "curl/8")
	request.Header.Set("Content-Type", "application/json")
	switch {
	case method == http.MethodPatch:
		request.Header.Set("Content-Type", "application/merge-patch+json")
		request.Header.Set("If-Match", "*")
	case strings.Contains(path, ".yaml"):
		request.Header.Set("Content-Type", "application/yaml")
	}
	isDryRun := strings.Contains(path, "dry-run") || path == "/v1/check"
	if !isDryRun && !isPlain {
		request.Header.Set("Prefer", "hide-sensitive, field-warnings")
	}
	response, err := g.server.Client().Do(request)
	g.check(err)
	defer response.Body.Close()
	if response.StatusCode > http.StatusNoContent {
		g.t.Fatalf("%s has the status %s, want a success", route, response.Status)
	}
	warnings := response.Header.Values("Conclave-Warning")
	if path == "/v1/check" {
		var result client.CheckResult
		g.check(json.NewDecoder(response.Body).Decode(&result))
		for _, finding := range result.Findings {
			warnings = append(warnings, command.DescribeFinding(finding))
		}
	}
	return warnings
}

// changesNoFile lists the routes and commands that give no key a new value.
var changesNoFile = []string{
	"DELETE /v1/access/{namespace}", "DELETE /v1/channels/{namespace}/{channel}",
	"DELETE /v1/releases/{namespace}/{name}", "DELETE /v1/schemas/{namespace}/{prefix}", "DELETE /v1/settings",
	"DELETE /v1/settings/{namespace}", "POST /v1/batch", "POST /v1/can-i", "POST /v1/edit/{namespace}",
	"POST /v1/fields/{namespace}", "POST /v1/preview/{namespace}", "POST /v1/purge/{namespace}",
	"POST /v1/rollouts/{namespace}/{channel}", "PUT /v1/access", "PUT /v1/access/{namespace}",
	"PUT /v1/channels/{namespace}/{channel}", "PUT /v1/releases/{namespace}/{name}",
	"PUT /v1/schemas/{namespace}/{prefix}", "PUT /v1/settings", "PUT /v1/settings/{namespace}",

	"access delete", "access edit", "access get", "access mode", "access revoke", "access sensitive add",
	"access sensitive list", "access sensitive remove", "access set", "access suggest", "access token create",
	"access token delete", "access token list", "agent", "backup bootstrap", "backup list", "backup save",
	"backup verify", "can-i", "channel delete", "channel get", "channel list", "channel set", "connection",
	"context delete", "context list", "context set", "context use", "diff", "explain", "export", "get", "history",
	"list", "log", "login", "logout", "members add", "members list", "members promote", "members remove",
	"members snapshot", "members transfer", "members verify", "protect", "purge", "readers leave", "readers list",
	"readers wait", "release create", "release delete", "release list", "release prune", "render", "rollout approve",
	"rollout promote", "rollout start", "rollout status", "rollout undo", "rollout wait", "rollout withdraw",
	"schema delete", "schema get", "schema list", "schema set", "search", "settings get", "settings reset",
	"settings set", "status", "usage", "version", "wait", "watch", "whoami",
}

// otherWriters lists the commands that change keys, but aren't in the table.
var otherWriters = []string{
	"backup restore", // It copies a whole earlier state, in several writes.
	"console",        // It passes on the requests of the console.
	"consul",         // Consul's API has no place for a warning.
}

func TestEveryWayToWriteIsInTheTable(t *testing.T) {
	var names []string
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		if !cmd.HasSubCommands() {
			_, name, _ := strings.Cut(cmd.CommandPath(), " ")
			names = append(names, name)
		}
		for _, child := range cmd.Commands() {
			visit(child)
		}
	}
	visit(rootCommand(&command.Env{Program: command.Program{Getenv: func(string) string { return "" }}}))

	text, err := os.ReadFile("../node/serving/httpapi/openapi.json")
	var openAPI struct{ Paths map[string]map[string]any }
	if err != nil || json.Unmarshal(text, &openAPI) != nil || len(openAPI.Paths) == 0 {
		t.Fatalf("can't read the routes: %v", err)
	}
	for path, operations := range openAPI.Paths {
		for _, method := range []string{"put", "patch", "post", "delete"} {
			if operations[method] != nil {
				names = append(names, strings.ToUpper(method)+" "+path)
			}
		}
	}
	slices.Sort(names)
	for _, name := range names {
		isWay := func(way writeWay) bool { return way.route == name || strings.HasPrefix(way.command, name+" ") }
		if !slices.ContainsFunc(writeWays, isWay) && !slices.Contains(slices.Concat(changesNoFile, otherWriters), name) {
			t.Errorf("%q is unknown; add it to writeWays if it can change a key, and otherwise to changesNoFile", name)
		}
	}
}
