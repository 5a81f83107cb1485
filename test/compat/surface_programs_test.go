package compat

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness"
)

// run runs a program with an empty environment and returns its output and exit code.
func run(t *testing.T, line ...string) (string, int) {
	t.Helper()
	path := program(t, line[0])
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, path, line[1:]...)
	cmd.Env = []string{}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// addMatches adds a fact for the first group of each match of a pattern.
func (f facts) addMatches(kind, pattern, text string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		f[kind+" "+match[1]] = ""
	}
}

// commandFacts describes the commands, flags and environment variables of the programs.
func commandFacts(t *testing.T, root string) facts {
	f := facts{}
	topic, _ := run(t, "conclave", "help", "connection")
	for queue := []string{"node", "conclave", "operator"}; len(queue) > 0; queue = queue[1:] {
		help, code := run(t, strings.Fields(queue[0]+" --help")...)
		if code != 0 {
			t.Fatalf("%s --help: exit code %d\n%s", queue[0], code, help)
		}
		if strings.Contains(help, "run: conclave help connection") {
			help = globalFlags(t, topic, queue[0], help) + "\n\n" + help
		}
		queue = append(queue, f.addHelp(queue[0], help)...)
	}
	f.addMatches("environment", `"(CONCLAVE_[A-Z_]+)"`, goSource(t, root, "cmd", "internal"))
	return f
}

// globalFlags returns the lines of a help topic whose flags a command takes and doesn't list.
func globalFlags(t *testing.T, topic, command, help string) string {
	taken, _ := run(t, strings.Fields(strings.Replace(command, "conclave", "conclave __complete", 1)+" --")...)
	lines, listed := []string{"Global Flags:"}, facts{}
	listed.addHelp(command, help)
	for _, match := range flagLine.FindAllStringSubmatch(topic, -1) {
		if _, own := listed[command+" --"+match[2]]; !own && strings.Contains(taken, "--"+match[2]+"\t") {
			lines = append(lines, match[0])
		}
	}
	return strings.Join(lines, "\n")
}

var (
	flagLine = regexp.MustCompile(`(?m)^ {2,6}(?:(-\w), )?--?([\w-]+)( \S+)?(.*)$`)
	// flagDefault matches a default as the flag packages print it, not one in prose.
	flagDefault = regexp.MustCompile(`\(default (".*"|\[.*\]|[\w.]+)\)$`)
)

// addHelp adds what the help of a command lists, and returns its subcommands.
func (f facts) addHelp(command, help string) (subcommands []string) {
	f[command] = ""
	help = strings.ReplaceAll(help, "\n    \t", "   ") // Package flag uses two lines for a flag.
	for section := range strings.SplitSeq(help, "\n\n") {
		switch heading, body, _ := strings.Cut(section, "\n"); {
		case strings.HasSuffix(heading, "Commands:"):
			for line := range strings.Lines(body) {
				subcommands = append(subcommands, command+" "+strings.Fields(line)[0])
			}
		case heading == "Aliases:":
			f.addMatches(command+" alias", `([\w-]+)`, body)
			for _, name := range strings.Fields(strings.ReplaceAll(body, ",", " ")) { // a renamed command lives on as an alias
				alias := command[:strings.LastIndexByte(command, ' ')+1] + name
				if _, visited := f[alias]; !visited {
					subcommands = append(subcommands, alias)
				}
			}
		case strings.HasSuffix(heading, "Flags:"), strings.HasPrefix(heading, "Usage of "):
			for _, match := range flagLine.FindAllStringSubmatch(body, -1) {
				short, long, takesValue, usage := match[1], "--"+match[2], match[3] != "", match[4]
				f[command+" "+long] = map[bool]string{true: "value", false: "switch"}[takesValue]
				if short != "" {
					f[command+" "+short] = long
				}
				if value := flagDefault.FindStringSubmatch(usage); value != nil {
					f[command+" "+long+" default"] = value[1]
				}
			}
		}
	}
	return subcommands
}

// exitCodeFacts runs the programs into each kind of result.
func exitCodeFacts(t *testing.T, _ string) facts {
	n := startNode(t, t.TempDir())
	n.expect(201, request{"PUT", "/v1/kv/app/key", nil, "1"})
	n.expect(201, request{"PUT", "/v1/schemas/app/key", nil, `{"type":"number"}`})
	damaged := harness.NewNodes(t, program(t, "node"), 1)[0]
	damaged.Dir = filepath.Join(unzip(t, filepath.Join(storesDir, "0.1.0-log.zip")), "data")
	writeFile(t, filepath.Join(damaged.Dir, "starts"), "damaged")
	client := func(endpoint string, args ...string) []string {
		return append([]string{"conclave", "--endpoint", endpoint}, args...)
	}
	f := facts{}
	for name, line := range map[string][]string{
		"success":             client(n.client, "get", "app", "key"),
		"refused write":       client(n.client, "put", "app", "key", "--value", "text"),
		"missing argument":    client(n.client, "get"),
		"missing key":         client(n.client, "get", "app", "none"),
		"failed precondition": client(n.client, "delete", "app", "key", "--if-match", "99"),
		"unknown outcome": client(failWrites(t, n.client, 504, "outcome_unknown", "unknown"),
			"delete", "app", "key", "--timeout", "3s"),
		"failed verification": client(n.client, "members", "verify", "--token", adminToken,
			"--ops", failWrites(t, n.ops, 409, "damaged", "rejected")),
		"damaged data":   append([]string{"node"}, damaged.Args()...),
		"unknown flag":   {"node", "--no-such-flag"},
		"bad flag value": {"operator", "--concurrency", "many"},
	} {
		out, code := run(t, line...)
		t.Logf("%s: %.200s", name, out)
		f[line[0]+": "+name] = fmt.Sprint(code)
	}
	return f
}

// failWrites returns the URL of a proxy that forwards GET and answers other methods with an error.
func failWrites(t *testing.T, base string, status int, code, outcome string) string {
	target, err := url.Parse(base)
	check(t, err)
	mux := http.NewServeMux()
	mux.Handle("GET /", httputil.NewSingleHostReverseProxy(target))
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.Header().Set("Conclave-Revision", "2")
		w.WriteHeader(status)
		fmt.Fprint(w, compact(map[string]any{"status": status, "title": code, "code": code, "outcome": outcome}))
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL
}

// opsPortFacts describes the operations port. It has no OpenAPI document: the
// routes come from a running node, the error codes and JSON fields from the source.
func opsPortFacts(t *testing.T, root string) facts {
	f, n := facts{}, startNode(t, t.TempDir())
	source := goSource(t, root, "internal")
	for _, match := range regexp.MustCompile(`"(?:[A-Z]+ )?(/[\w/{}]+)"`).FindAllStringSubmatch(source, -1) {
		path := regexp.MustCompile(`\{\w+\}`).ReplaceAllString(match[1], "ID")
		f.addMatches("route "+path, `(\w+)`, n.send(n.ops, request{Method: "OPTIONS", Path: path}).Header["Allow"])
	}
	f.addMatches("error", `(?:Code\w*(?::| +=) +|Reason\w+: +\{(?:\s*code: +)?)"([a-z_]*[a-z])"`, source)
	f.addMatches("field", `json:"(\w+)`, goSource(t, root, "internal/contract/admin"))
	return f
}

// metricFacts describes the metrics. A test of internal/node keeps the table in
// docs/reference/metrics.md equal to what a node serves.
func metricFacts(t *testing.T, root string) facts {
	f := facts{}
	rows := regexp.MustCompile("(?m)^\\| `(conclave_\\w+)` \\| (\\w+) \\|([^|]*)\\|")
	for _, row := range rows.FindAllStringSubmatch(readFile(t, root, "docs/reference/metrics.md"), -1) {
		f[row[1]] = row[2]
		f.addMatches(row[1]+" label", `(\w+)`, row[3])
	}
	f.addMatches("operator", `"(conclave_\w+)"`, goSource(t, root, "internal/controller"))
	return f
}
