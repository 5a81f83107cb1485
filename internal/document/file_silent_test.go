package document_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
)

const (
	sopsYAML   = "pw: ENC[AES256_GCM,data:AA]\nsops:\n    mac: ENC[AES256_GCM,data:BB]\n"
	sopsJSON   = `{"pw": "ENC[AES256_GCM,data:AA]", "sops": {"mac": "ENC[AES256_GCM,data:BB]"}}`
	sopsDotenv = "PW=ENC[AES256_GCM,data:AA]\nsops_mac=ENC[AES256_GCM,data:BB]\n"
	vault      = "$ANSIBLE_VAULT;1.1;AES256\n3132\n3334\n"
)

// expectWarning requires a warning with a text, or none if the text is empty.
func expectWarning(t *testing.T, input any, got []string, err error, want string) {
	t.Helper()
	if err != nil || !strings.Contains(strings.Join(got, "\n"), want) || (want == "" && len(got) > 0) {
		t.Errorf("%q: got %q, %v; want %q", input, got, err, want)
	}
}

func TestEncryptedFileReplacesEarlierOnes(t *testing.T) {
	for want, sources := range map[string][]document.Part{
		sopsDotenv: files("a.env", "USER=x\n"+sopsDotenv, "b.env", sopsDotenv),
		vault:      files("a.yml", vault, "b.yml", vault),
	} {
		if got, err := renderFile(sources, fileOptions{}); err != nil || string(got.Bytes) != want {
			t.Errorf("%q: got %q, %v; want %q", sources[0].Value, got.Bytes, err, want)
		}
	}
}

func TestAFileLosesNothingSilently(t *testing.T) {
	asJSON, noProfile := fileOptions{Format: document.JSON}, fileOptions{Profile: "default"}
	quotesSOPS := "file: |\n  " + strings.ReplaceAll(sopsYAML, "\n", "\n  ")
	for _, c := range []struct {
		sources []document.Part
		options fileOptions
		want    string
	}{
		{files("a.yml", sopsYAML), fileOptions{}, ""},
		{files("a.yml", sopsYAML), asJSON, "may not decrypt"},
		{files("a.yml", sopsYAML, "b.yml", "pool: 1"), fileOptions{}, `"a.yml" is encrypted`},
		{files("a.env", "A=1", "b.env", sopsDotenv), fileOptions{}, `"b.env" is encrypted`},
		{files("a.json", sopsJSON, "b.json", sopsJSON), fileOptions{}, "replaces the earlier sources whole"},
		{files("a.yml", quotesSOPS, "b.yml", quotesSOPS), fileOptions{}, ""},
		{files("a.yml", "kind: A\n---\nkind: B\n"), noProfile, "line 3: the documents of this file become one"},
		{files("a.yml", "spring.profiles.active: ${STAGE}\n---\nspring.profiles: x\n"),
			noProfile, "only the program can resolve"},
		{files("a.properties", "a=1\n#---\n# Heading\nb=1\n"), asJSON, ""},
		{files("a.yml", "db: {a: 1}", "b.yml", "db:\n  a: 2\n\u00a0\u00a0b: 3\n"), fileOptions{}, "line 3: a no-break space"},
		{files("a.properties", "a=1", "b.properties", "a\u00a0= 2"), fileOptions{}, "line 1: a no-break space"},
		{files("a.json", `{"a":1}`, "b.json", "{\"\u200ba\":2}"), fileOptions{}, "invisible character"},
		{files("a.yml", "a: 1", "b.yml", "text: |\n  \u00a0b: 1\n'c\u00a0': 5\u00a0kg\n"), fileOptions{}, ""},
		{files("a.yml", "db: {a: 1}", "b.yml", "db:\n  a:\u00a02\n"), fileOptions{}, "no plain space follows its colon"},
		{files("a.yml", "db: {a: 1}", "b.yml", "db: {a:2}"), fileOptions{}, "line 1: the value is part of the name"},
		{files("a.yml", "a: 1\ntls: off\n"), asJSON, "line 2: YAML readers disagree"},
		{files("a.properties", "spring.profiles.default=prod\nspring.config.activate.on-profile=prod\n",
			"b.properties", "a=1"), fileOptions{Profile: "default"}, "ignores a default profile"},
		{files("a.yml", "mode: 0755\n"), fileOptions{Format: document.TOML}, "YAML readers disagree"},
		{files("a.yml", "on: 'no'\nsince: 2020-01-01\nmask: 0x1F\n"), asJSON, ""},
		{files("a.yml", "tls: off", "b.yml", "mode: 0755"), fileOptions{}, ""},
	} {
		got, err := renderFile(c.sources, c.options)
		expectWarning(t, c.sources, got.Warnings, err, c.want)
	}
}

func TestEveryKindOfRenderWarnsOfAnOverlayThatFails(t *testing.T) {
	for _, c := range [][3]string{
		{"0/a.json json " + sopsJSON, `1/a.json json {"b":1}`, "may not decrypt"},
		{"0/a.yaml yaml a: 1", "1/a.yaml yaml \u00a0a: 2", "a no-break space"},
		{"0/a.yaml yaml a: 1", "1/a.yml yaml a: 2", "spells differently"},
		{"0/db text a", "1/db\u00a0 text b", "spells differently"},
		{"0/db text a", "1/db text b", ""},
	} {
		w, layers := new(document.Workspace), layersOf(c[0], c[1])
		for _, format := range []document.Format{document.JSON, document.Env} {
			got, err := w.RenderKeys(layers[0].Parts, document.RenderOptions{Prefix: "0/", Overlays: layers[1:], Format: format})
			expectWarning(t, c, got.Warnings, err, c[2])
		}
		_, warnings, err := w.MergeWithWarnings(layers)
		expectWarning(t, c, warnings, err, c[2])
		if c[2] != "" {
			tree, err := w.RenderTree(layers, fileOptions{})
			expectWarning(t, c, tree.Warnings, err, c[2])
		}
	}
}

func TestOnlyAFileWithFieldsCanBeEmptied(t *testing.T) {
	for _, c := range []struct {
		key, before, after string
		want               bool
	}{
		{"a.yaml", "- x", "", true}, {"a.json", "/* c */ {\"a\":1}", "\n", true},
		{"a.toml", "a = 1", "\ufeff\r\n", true}, {".env", "A=", "", true}, {"a.yaml", "# c\ra: 1\r", "", true},
		{"a.yaml", "a: 1", "{}", false}, {"a.yaml", "a: 1", "# none", false}, {"a.yaml", "---\n{} # a: 1\n", "", false},
		{"a.json", "{ // \"a\":1\n}", "", false}, {"a.properties", "! a=1", "", false},
		{"spring.env", "prod", "", false}, {"password", "a=b", "", false},
	} {
		if got := document.Empties(files(c.key, c.before)[0], files(c.key, c.after)[0]); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestTagErrorSaysHowToKeepTag(t *testing.T) {
	_, err := document.Decode([]byte("a: !include b.yaml"), "application/yaml")
	if !strings.Contains(fmt.Sprint(err), "read the file by key") {
		t.Errorf("got %v", err)
	}
}
