package agent

import (
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// This file calls each function that the agent shares with Helm, with every kind of value. A long test records the
// results of the real Helm, and a short test compares the agent with that record.

var rewrite = flag.Bool("rewrite", false, "record the results of the real Helm again")

// helmRecord has a line for each of tableCalls: the call, and then Helm's quoted result for each of tableValues.
const helmRecord = "testdata/helm.tsv"

// failed stands for an error in the place of a result.
const failed = "!"

// tableValues are JSON. For each scalar, the list also has its text, which textOf returns.
var tableValues = []string{
	`null`, `""`, `true`, `"true"`, `false`, `"false"`, `0`, `"0"`, `-3`, `"-3"`, `1000000`, `"1000000"`, `2.5`, `"2.5"`,
	`0.0`, `"0.0"`, `10`, `"10"`, `"010"`,
	`" a<b \"é\"\nc/d.e"`, `"aGk="`, `[]`, `["b","a","","b"]`, `[2,null,0.5,false]`, `[{"a":1},["x"]]`,
	`{}`, `{"a":"x","z":null}`,
}

// tableCalls read the value as .v.
var tableCalls = strings.Split(`.v
default "d" .v
required "m" .v | toJson
default "d" .v | toJson
join "," .v
splitList "," .v | toJson
split "," .v | toJson
toJson .v
toYaml .v
indent 2 .v
nindent 2 .v
quote .v
quote .v "x"
b64enc .v
b64dec .v
upper .v
lower .v
title .v
trim .v
trimAll "0" .v
trimPrefix "t" .v
trimSuffix "e" .v
trunc 2 .v
substr 0 2 .v
repeat 2 .v
replace "e" "x" .v
contains "l" .v
hasPrefix "n" .v
hasSuffix "e" .v
plural "one" "many" (int .v)
cat "a" .v "b"
squote .v
toString .v
base .v
dir .v
ext .v
clean .v
regexMatch "[a-z]" .v
regexFind "[a-z]+" .v
regexFindAll "[a-z]" .v -1 | toJson
regexReplaceAll "([a-z])" .v "${1}_"
regexReplaceAllLiteral "[a-z]" .v "$1"
regexSplit "l" .v -1 | toJson
regexQuoteMeta .v
int .v
int64 .v
float64 .v
atoi .v
add .v 2
add1 .v
sub .v 2
mul .v 2
div .v 2
mod .v 2
max .v 1
min .v 1
maxf .v 1
minf .v 1
ceil .v
floor .v
round .v 0
list .v | toJson
first .v | toJson
rest .v | toJson
last .v | toJson
initial .v | toJson
append .v "x" | toJson
append (list "x") .v | toJson
prepend .v "x" | toJson
concat .v (list "x") | toJson
reverse .v | toJson
uniq .v | toJson
without .v "b" | toJson
compact .v | toJson
compact (list .v) | toJson
chunk 2 .v | toJson
sortAlpha .v | toJson
until (min .v 3 | int) | toJson
has "a" (list .v)
has .v (list "a" "")
dict "a" .v | toJson
get .v "a"
get (dict "a" .v) "a" | toJson
hasKey .v "z"
keys .v (dict "k" 1) | sortAlpha | toJson
pick .v "a" | toJson
omit .v "a" | toJson
pluck "a" .v | toJson
dig "a" "d" .v
empty .v
coalesce .v "d" | toJson
all .v 1
any .v 0
not .v
ternary "y" "n" .v
ternary .v "n" true | toJson
fail .v
fromJson .v | toJson
fromJson (dict "a" .v | toJson) | toJson
toPrettyJson .v
b32enc .v
sha1sum .v | trunc 8
sha256sum .v | trunc 8
adler32sum .v`, "\n")

func TestTableCallsEveryFunctionOfHelm(t *testing.T) {
	// These are Go's, or the agent's own.
	notFromHelm := []string{"index", "json", "printf", "print", "println", "html", "js", "urlquery",
		printFunction, optionalFunction}
	words := strings.Fields(strings.Join(tableCalls, " "))
	for _, offered := range []map[string]any{functions, helmFunctions()} {
		for name := range offered {
			if !slices.Contains(words, name) && !slices.Contains(notFromHelm, name) {
				t.Errorf("no line of tableCalls has the function %s", name)
			}
		}
	}
}

// readRecord returns Helm's results, by call and then by value.
func readRecord(t *testing.T) map[string]map[string]string {
	text, err := os.ReadFile(helmRecord)
	must(t, err)
	record := map[string]map[string]string{}
	for line := range strings.Lines(string(text)) {
		cells := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		record[cells[0]] = map[string]string{}
		for i, result := range cells[1:] {
			record[cells[0]][tableValues[i]] = result
		}
	}
	return record
}

func TestTemplatesAgreeWithHelm(t *testing.T) {
	record := readRecord(t)
	counts := map[string]int{}
	for _, call := range tableCalls {
		helm := record[call]
		if len(helm) != len(tableValues) {
			t.Fatalf("%s lacks results of {{%s}}; run TestRecordOfHelm with -rewrite", helmRecord, call)
		}
		parsed, _, err := parseTemplate("t", []byte("{{"+call+"}}"))
		must(t, err)
		for _, value := range tableValues {
			got := failed
			if out, err := executeTemplate(&templateFile{parsed: parsed}, []byte(`{"v":`+value+`}`)); err == nil {
				got = strconv.Quote(string(out))
			}
			verdict := compareWithHelm(call, value, got, helm)
			counts[verdict]++
			if verdict == "" {
				t.Errorf("{{%s}} with %s = %s, want Helm's %s", call, value, got, helm[value])
			}
		}
	}
	t.Log(counts)
}

// compareWithHelm returns "equal", one of the differences that the manual names, or "" for a fault. helm has Helm's
// results by value.
func compareWithHelm(call, value, got string, helm map[string]string) string {
	want := helm[value]
	name, _, _ := strings.Cut(call, " ")
	text := textOf(value)
	isCollection := text == ""
	isSame := func(other string) bool {
		isEncoded := strings.Contains(call, "Json") || name == "toYaml"
		isNoMatch := name == "regexFindAll" && got == `"[]"` && other == `"null"`
		return got == other || isNoMatch || (isEncoded && haveSameData(got, other))
	}
	printsGoSyntax := isCollection && (strings.Contains(want, "[") || strings.Contains(want, "map"))
	takesNumber := strings.Contains(call, "(int .v)") || strings.Contains(call, "(min .v") ||
		slices.Contains(strings.Fields(helmNumberFunctions), name)
	_, notNumber := strconv.ParseFloat(strings.Trim(value, `"`), 64)
	isNullUnusable := value == "null" && (want == failed || strings.Contains(want, "nil"))
	isRespelled := (value == "1000000" && strings.Contains(want, "1e+06")) ||
		(value == "0.0" && strings.Contains(want, "0"))
	// For each of these texts, the table has a number on which Helm gives the right result.
	sameNumber := map[string]string{`"2.5"`: `2.5`, `"010"`: `10`}[value]
	switch {
	case got == want:
		return "equal"
	case isSame(want):
		return "the same data in another layout"
	case got == failed && printsGoSyntax:
		return "an object or a list isn't printed"
	case got == failed && takesNumber && notNumber != nil:
		return "a value that is no number is an error"
	case got == failed && isInvalidInput(name, value):
		return "invalid JSON or base64 is an error"
	case takesNumber && sameNumber != "" && isSame(helm[sameNumber]):
		return "text counts as the decimal number that it spells"
	case name == "fromJson" && strings.Contains(want, "cannot unmarshal") && got == value:
		return "fromJson takes any JSON value"
	case want == failed && !isCollection && isSame(helm[text]):
		return "a scalar counts as its text"
	case isNullUnusable && (isSame(helm[`""`]) || isSame(helm[`[]`])):
		return "a null counts as empty text or an empty list"
	case isRespelled && isSame(helm[text]):
		return "a number keeps its digits"
	}
	return ""
}

// isInvalidInput reports whether a function decodes text, and a value's text isn't valid for it.
func isInvalidInput(function, value string) bool {
	var text string
	_ = json.Unmarshal([]byte(textOf(value)), &text) // An object or a list has no text.
	_, notBase64 := base64.StdEncoding.DecodeString(text)
	return (function == "fromJson" && !json.Valid([]byte(text))) || (function == "b64dec" && notBase64 != nil)
}

// textOf returns the JSON string with a scalar's text, or "" for an object or a list.
func textOf(value string) string {
	switch {
	case value == "null":
		return `""`
	case strings.ContainsAny(value[:1], "[{"):
		return ""
	case value[0] == '"':
		return value
	}
	return strconv.Quote(value)
}

// haveSameData reports whether two quoted results are equal as YAML, which includes JSON.
func haveSameData(a, b string) bool {
	decode := func(quoted string) (data any, ok bool) {
		text, err := strconv.Unquote(quoted)
		if err != nil || yaml.Unmarshal([]byte(text), &data) != nil {
			return nil, false
		}
		canonical, err := json.Marshal(data) // This makes 0 and 0.0 equal.
		return string(canonical), err == nil
	}
	first, isFirstValid := decode(a)
	second, isSecondValid := decode(b)
	return isFirstValid && isSecondValid && reflect.DeepEqual(first, second)
}

func TestRecordOfHelm(t *testing.T) {
	tier.Long(t)
	helm := os.Getenv("HELM")
	if helm == "" {
		tier.Missing(t, "needs Helm 4: make ci installs it, and sets HELM")
	}
	// Each failure costs a run of Helm, so only the full form repeats the recorded ones.
	known := readRecord(t)
	if tier.Full() {
		known = nil
	}
	var got strings.Builder
	for _, call := range tableCalls {
		got.WriteString(call + "\t" + strings.Join(runHelm(t, helm, call, known[call]), "\t") + "\n")
	}
	if *rewrite {
		must(t, os.WriteFile(helmRecord, []byte(got.String()), 0o644))
	}
	record, err := os.ReadFile(helmRecord)
	must(t, err)
	if got.String() != string(record) {
		t.Errorf("Helm's results differ from %s; run this test with -rewrite, and review the diff", helmRecord)
	}
}

var (
	failedTemplate = regexp.MustCompile(`templates/(\d+)\.yaml`)
	resultLine     = regexp.MustCompile(`(?m)^# result (\d+) (.*)$`)
)

// runHelm returns Helm's result of a call for each of tableValues. The chart has a template for each value. Helm stops
// at the first error, so it runs again without that template. It skips the values that fail in known.
func runHelm(t *testing.T, helm, call string, known map[string]string) []string {
	dir := t.TempDir()
	must(t, os.Mkdir(filepath.Join(dir, "templates"), 0o700))
	chart := files{
		"Chart.yaml":          "{apiVersion: v2, name: table, version: 1.0.0}",
		"values.yaml":         `{"cases": [{"v": ` + strings.Join(tableValues, `}, {"v": `) + `}]}`,
		"templates/_call.tpl": `{{define "call"}}{{` + call + `}}{{end}}`,
	}
	for i, value := range tableValues {
		if known[value] == failed {
			continue
		}
		const template = "# result %d {{include \"call\" (index .Values.cases %[1]d) | quote}}\nkind: Result\n"
		chart[fmt.Sprintf("templates/%d.yaml", i)] = fmt.Sprintf(template, i)
	}
	writeFiles(t, dir, chart)
	results := slices.Repeat([]string{failed}, len(tableValues))
	for {
		cmd := exec.CommandContext(t.Context(), helm, "template", dir)
		cmd.Env = []string{"HOME=" + dir, "GOGC=off"}
		out, err := cmd.CombinedOutput()
		if err == nil {
			for _, match := range resultLine.FindAllStringSubmatch(string(out), -1) {
				i, _ := strconv.Atoi(match[1]) // The pattern has matched digits.
				results[i] = match[2]
			}
			return results
		}
		name := failedTemplate.Find(out)
		if name == nil {
			t.Fatalf("helm template with {{%s}}: %v: %s", call, err, out)
		}
		must(t, os.Remove(filepath.Join(dir, string(name))))
	}
}
