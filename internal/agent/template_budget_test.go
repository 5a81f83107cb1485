package agent

import (
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

func renderTemplate(t *testing.T, source, document string) (string, error) {
	parsed, _, err := parseTemplate("t", []byte(source))
	if err != nil {
		t.Fatal(err)
	}
	out, err := executeTemplate(&templateFile{parsed: parsed}, []byte(document))
	return string(out), err
}

func TestTemplateEndsAtItsBudget(t *testing.T) {
	// The padding makes each round cost many steps, so the test needs few rounds.
	padding := `{{$padding := "` + strings.Repeat(".", 16<<10) + `"}}`
	const recurse = `{{template "a" sub . 1}}`
	for name, source := range map[string]string{
		"loops":     `{{range until .n}}{{range until $.n}}` + padding + `{{end}}{{end}}`,
		"a number":  `{{range mul .n .n}}` + padding + `{{end}}`,
		"recursion": `{{define "a"}}` + padding + `{{if .}}` + recurse + recurse + `{{end}}{{end}}{{template "a" 60}}`,
		"a branch":  `{{range mul .n .n}}{{if false}}{{else}}{{with 1}}` + padding + `{{end}}{{end}}{{end}}`,
		"a search":  `{{$l := until .n}}{{range 1000}}{{if has 0 $l}}{{end}}{{end}}`,
		"a scan":    `{{$s := repeat .n "0123456789"}}{{range 1000}}{{if contains "0" $s}}{{end}}{{end}}`,
		"a text":    `{{$s := "ab"}}{{range 60}}{{$s = print $s $s}}{{end}}`,
	} {
		_, err := renderTemplate(t, source, `{"n":100000}`)
		if err == nil || !strings.Contains(err.Error(), "steps; correct") {
			t.Errorf("%s: got %v, want an error about steps", name, err)
		}
	}
}

func TestTemplatePaysOnlyForTheBranchesThatRun(t *testing.T) {
	block := strings.Repeat("proxy_set_header X-Route {{$a}};\n", 200)
	source := `{{range $a := until .n}}{{range $b := until $.n}}{{if eq $a $b}}` + block + `{{end}}{{end}}{{end}}`
	got, err := renderTemplate(t, source, `{"n":100}`)
	if lines := strings.Count(got, "\n"); err != nil || lines != 100*200 {
		t.Errorf("got %d lines and %v, want %d", lines, err, 100*200)
	}
}

func TestTemplateMayReadLargeArguments(t *testing.T) {
	for source, want := range map[string]string{
		`{{$l := until .n}}{{range 100}}{{if not (has 0 $l)}}!{{end}}{{end}}`:              "",
		`{{$s := repeat .n "0"}}{{range 1000}}{{if not (contains "0" $s)}}!{{end}}{{end}}`: "",
		`{{concat (until .n) (until .n) | uniq | len}}`:                                    "100000",
		`{{list 1 "1" 1 (list 1) "[1]" (list 1) | uniq | toJson}}`:                         `[1,"1",[1],"[1]"]`,
	} {
		if got, err := renderTemplate(t, source, `{"n":100000}`); err != nil || got != want {
			t.Errorf("%s: got %q, %v, want %q", source, got, err, want)
		}
	}
}

func TestTemplatePaysForTheListsThatItBuilds(t *testing.T) {
	tier.Long(t)
	_, err := renderTemplate(t, `{{range until .n}}{{$l := until $.n}}{{end}}`, `{"n":100000}`)
	if err == nil || !strings.Contains(err.Error(), "steps; correct") {
		t.Errorf("got %v, want an error about steps", err)
	}
}

func TestTemplateMayCompareAllPairsOfAThousandEntries(t *testing.T) {
	tier.Long(t)
	services := make([]string, 1000)
	for i := range services {
		services[i] = fmt.Sprintf(`{"name":"service-%d","port":%d}`, i, 8000+i)
	}
	const source = `{{range $a := .all}}{{range $b := index $ "all"}}{{if eq $a.port $b.port}}{{$b.name | upper}} {{end}}{{end}}{{end}}`
	got, err := renderTemplate(t, source, `{"all":[`+strings.Join(services, ",")+`]}`)
	if err != nil || len(strings.Fields(got)) != len(services) {
		t.Errorf("got %d names and %v, want %d", len(strings.Fields(got)), err, len(services))
	}
}
