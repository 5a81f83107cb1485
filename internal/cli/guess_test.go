package cli

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/contract/remedy"
)

func TestGuessedCommandsGetAHint(t *testing.T) {
	g := newAPIFixture(t)
	g.save("a.yaml", "a: 1\n")
	for guess, hint := range map[string]string{
		"put pay a -f a.yaml":     "conclave put NAMESPACE KEY FILE",
		"put pay a -x hush":       "conclave put NAMESPACE KEY --value VALUE",
		"put -cas pay a hush":     "--if-match REVISION",
		"put pay a -value=hush":   "--value with two dashes",
		"put pay a -token=hush":   "--client-token-file",
		"put pay a @a.yaml":       "without @: a.yaml",
		"put pay/a hush":          "conclave put NAMESPACE KEY --value VALUE",
		"kv put pay/a hush":       "conclave put NAMESPACE KEY --value VALUE",
		"kv get -recurse pay/":    "conclave render NAMESPACE --prefix",
		"get pay db/ --prefix":    "conclave render NAMESPACE --prefix",
		"get pay a -output=json":  "--output with two dashes",
		"get pay a --revison 1":   "Did you mean --revision?",
		"delete pay db/ --prefix": "conclave delete NAMESPACE --prefix PREFIX/",
		"apply -f a.yaml":         "conclave import NAMESPACE PATH",
		"import pay -f a.yaml":    "conclave import NAMESPACE PATH",
		"rollout undo pay":        "conclave revert NAMESPACE",
		"rollout history pay":     "conclave log",
	} {
		got := g.want(guess, "", exitUsage, hint)
		if strings.Contains(got.err, "hush") || strings.Contains(got.err, "--value -") {
			t.Errorf("%s prints %q, want neither the value nor advice to store a flag", guess, got.err)
		}
	}
	g.want("put pay/color blue --value x", "", exitOK, "warning: NAMESPACE has a slash")
	g.want("put pay/a -5", "", exitUsage, "conclave put NAMESPACE KEY --value VALUE")
	for _, value := range []string{"@a.yaml", "-"} {
		g.want("put pay a --value "+value, "", exitOK, "warning: --value takes")
	}
}

func TestNewUntypedStructureGetsAWarning(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay list --value [1,2]", "", exitOK, "Content-Type: application/json")
	g.want("put pay flag -", `{"enabled": true}`, exitOK, "Content-Type: application/json")
	g.want("put pay pool -", "# The pool\nsize: 1\n", exitOK, "Content-Type: application/yaml")
	for _, line := range []string{
		"put pay a --value [::1]", "put pay b --value 8080", "put pay c --value [1] --type text/plain",
	} {
		if got := g.want(line, "", exitOK, ""); got.err != "" {
			t.Errorf("%s prints %q, want no warning", line, got.err)
		}
	}
}

func TestHintedCommandsExist(t *testing.T) {
	root := rootCommand(&command.Env{})
	for _, habit := range remedy.Habits {
		for _, call := range regexp.MustCompile(`\{conclave\} ([^\n>]*)`).FindAllStringSubmatch(habit.Hint, -1) {
			cmd, _, err := root.Find(strings.Fields(call[1]))
			if err != nil || (cmd.HasSubCommands() && !strings.HasSuffix(call[1], "--help")) {
				t.Errorf("the hint %q names no command", call[1])
				continue
			}
			for _, flag := range regexp.MustCompile(`--([a-z-]+)`).FindAllStringSubmatch(call[1], -1) {
				if flag[1] != "help" && cmd.Flag(flag[1]) == nil {
					t.Errorf("the hint %q names the unknown flag %s", call[1], flag[0])
				}
			}
		}
	}
}

func TestErrorsNameTheForwardProxy(t *testing.T) {
	g := newAPIFixture(t)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
	}))
	defer proxy.Close()
	// net/http reads HTTP_PROXY only once, and never applies it to a loopback address.
	transport := http.DefaultTransport.(*http.Transport)
	original := transport.Proxy
	defer func() { transport.Proxy = original }()
	address := proxy.Listener.Addr().String()
	transport.Proxy = http.ProxyURL(&url.URL{Scheme: "http", Host: address, User: url.UserPassword("me", "hush")})

	named := "went to the proxy " + address + ", because "
	g.want("get pay a --timeout 200ms --endpoint http://"+address, "", exitFailure, named+"HTTP_PROXY")
	g.want("get pay a --timeout 200ms --endpoint https://"+address, "", exitFailure, named+"HTTPS_PROXY")
	proxy.Close()
	g.want("members list --timeout 200ms --ops http://"+address, "", exitFailure, "add 127.0.0.1 to NO_PROXY")
}

func TestSchemaCommandsTakeYAMLAndWarn(t *testing.T) {
	g := newAPIFixture(t)
	const schema, warning = "properties: {size: {min: 1, maximum: 9}}", `did you mean "minimum"?`
	g.save("schema.yaml", schema)
	g.want("schema set pay app/ schema.yaml", "", exitOK, warning)
	g.want("schema set pay app/ -", schema, exitOK, warning)
	for _, failedDownload := range []string{"404: Not Found", "error: not found"} {
		g.want("schema set pay app/ -", failedDownload, exitFailure, "no keyword of a schema")
	}
	g.want("put pay app/a.yaml -", "size: 0", exitOK, "")
	g.want("render pay --key app/a.yaml --schema schema.yaml", "", exitOK, warning)
	g.want("check shop -", setWithSchemas("a.yaml: 'size: 0'", ".: '"+schema+"'"), exitOK, warning)
	g.want("check shop - --syntax-only", setWithSchemas("a.yaml: 'size: 10'", ".: '"+schema+"'"), exitUsage, "more than 9")
	g.want("check shop - --syntax-only", setWithSchemas("a.yaml: '1'", `.: '{}', "": '{}'`), exitUsage, "keep only")
}

func TestLogAndPreviewShowALostType(t *testing.T) {
	for key, value := range map[string]string{"flag": "false", "db.json": `{"a":2}`, "same.json": `{"a":1}`} {
		g := newAPIFixture(t)
		g.want("put pay app/"+key+" - --type application/json", `{"a":1}`, exitOK, "")
		g.want("channel set pay live --prefix app/", "", exitOK, "")
		g.want("rollout start pay live", "", exitOK, "")
		g.want("put pay app/"+key+" - --type text/plain --dry-run", value, exitOK, "loses the media type")
		g.want("put pay app/"+key+" - --type text/plain", value, exitOK, "loses the media type")
		g.want("log pay", "", exitOK, "media type: application/json -> text/plain")
		g.want("rollout start pay live --dry-run", "", exitOK, "text/plain, was application/json")
	}
}

func TestAWrongGuessNamesTheRightCommand(t *testing.T) {
	g := newAPIFixture(t)
	g.want("rm pay a", "", exitUsage, "conclave delete NAMESPACE KEY")
	g.want("release ls pay", "", exitUsage, "use one of: create, delete, list")
	g.want("list pay db/", "", exitUsage, "use --prefix db/")
	g.want("diff pay", "", exitUsage, "--from-release")
	g.want("rollback pay", "", exitUsage, "--to-release")
	g.want("get pay db/", "", exitFailure, "it is a prefix")
}
