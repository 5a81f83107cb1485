package arch

import (
	"go/ast"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// troubleshootingPage is where people look when something is wrong.
const troubleshootingPage = "docs/troubleshooting.md"

func readPage(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", filepath.FromSlash(page)))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestTroubleshootingCoversEachConditionAndReason compares the page's sections with the constants of api/v1, both
// ways. A reason has a row only if its message is not enough. The others stand in a list, so that a search finds them.
func TestTroubleshootingCoversEachConditionAndReason(t *testing.T) {
	declared := declaredReasons(t)
	told := map[string][]string{}
	section := ""
	row := regexp.MustCompile("^\\| `([A-Z][A-Za-z]+)` \\|[^|]{10,}\\|$")
	quotedName := regexp.MustCompile("`([A-Za-z]+)`")
	for line := range strings.SplitSeq(readPage(t, troubleshootingPage), "\n") {
		if heading, ok := strings.CutPrefix(line, "### "); ok {
			section = heading
		}
		if match := row.FindStringSubmatch(line); match != nil {
			told[section] = append(told[section], match[1])
		}
		if strings.HasPrefix(line, "Healthy: ") || strings.HasPrefix(line, "The message explains ") {
			for _, match := range quotedName.FindAllStringSubmatch(line, -1) {
				told[section] = append(told[section], match[1])
			}
		}
	}
	for _, condition := range slices.Sorted(maps.Keys(declared)) {
		for _, reason := range declared[condition] {
			if !slices.Contains(told[condition], reason) {
				t.Errorf("%s doesn't list the reason %s under the heading ### %s", troubleshootingPage, reason, condition)
			}
		}
	}
	for _, condition := range slices.Sorted(maps.Keys(told)) {
		for _, reason := range told[condition] {
			if !slices.Contains(declared[condition], reason) {
				t.Errorf("%s: ### %s lists %s, which isn't a reason of it in api/v1",
					troubleshootingPage, condition, reason)
			}
		}
	}
}

// declaredReasons returns the reasons in api/v1, by condition. The comment of each const group names its
// condition, and every condition must have a group.
func declaredReasons(t *testing.T) map[string][]string {
	t.Helper()
	reasons := map[string][]string{}
	groupOf := regexp.MustCompile(`^Reasons of (\w+)`)
	for _, f := range load(t).Files {
		if f.Dir != "api/v1" {
			continue
		}
		for _, declaration := range f.syntax.Decls {
			group, ok := declaration.(*ast.GenDecl)
			if !ok || group.Tok != token.CONST {
				continue
			}
			condition := ""
			if match := groupOf.FindStringSubmatch(group.Doc.Text()); match != nil {
				condition = match[1]
			}
			for name, value := range stringConstants(t, group) {
				switch {
				case strings.HasPrefix(name, "Condition"):
					reasons[value] = slices.Clip(reasons[value]) // Create the entry even without reasons.
				case strings.HasPrefix(name, "Reason") && condition == "":
					t.Errorf("%s stands in a group whose comment doesn't begin with: Reasons of ...", name)
				case strings.HasPrefix(name, "Reason"):
					reasons[condition] = append(reasons[condition], value)
				}
			}
		}
	}
	for condition, values := range reasons {
		if len(values) == 0 {
			t.Errorf("condition %s has no reasons", condition)
		}
	}
	if len(reasons) < 8 {
		t.Fatalf("api/v1 declares reasons of %d conditions: has their way of being declared changed?", len(reasons))
	}
	return reasons
}

// Each field of the types in api/v1 must be in its type's table, or in the table of bookkeeping fields. The page is
// generated, but the generator can be configured to omit fields. A type that only bookkeeping fields use has no table.
// If any other field's type lacked its table, that field's link would fail TestNoLinkOrAnchorIsBroken.
func TestReferenceListsEachField(t *testing.T) {
	const page = "docs/reference/resources.md"
	told := map[string]string{}
	for _, section := range regexp.MustCompile(`\n#+ `).Split(readPage(t, page), -1) {
		heading, table, _ := strings.Cut(section, "\n")
		told[heading] = table
	}
	for _, row := range regexp.MustCompile(`(?m)^\| \[(\w+)\].*`).FindAllStringSubmatch(told["Bookkeeping"], -1) {
		for _, field := range regexp.MustCompile("`\\w+`").FindAllString(row[0], -1) {
			told[row[1]] += "\n| " + field + " "
		}
	}
	// These types are only embedded.
	for embedded, outer := range map[string]string{
		"SyncStatus": "ConfigSetStatus", "ChannelSettings": "ConfigChannelSpec",
		"ExportSettings": "ConfigExportSpec", "SourceFiles": "ExportSource",
	} {
		told[embedded] = told[outer]
	}
	fields := 0
	for _, f := range load(t).Files {
		if f.Dir != "api/v1" {
			continue
		}
		ast.Inspect(f.syntax, func(node ast.Node) bool {
			kind, ok := node.(*ast.TypeSpec)
			if !ok || told[kind.Name.Name] == "" {
				return true
			}
			for _, name := range jsonNames(t, kind) {
				fields++
				if !strings.Contains(told[kind.Name.Name], "\n| `"+name+"` ") {
					t.Errorf("%s has no row for %s of %s", page, name, kind.Name.Name)
				}
			}
			return false
		})
	}
	if fields < 300 {
		t.Errorf("%s has tables for only %d fields of api/v1: has its layout changed?", page, fields)
	}
}

// jsonNames returns the JSON names of a struct's fields, or nothing if the type isn't a struct.
func jsonNames(t *testing.T, kind *ast.TypeSpec) []string {
	t.Helper()
	structure, ok := kind.Type.(*ast.StructType)
	if !ok {
		return nil
	}
	var names []string
	for _, field := range structure.Fields.List {
		if field.Tag == nil {
			continue
		}
		tag, err := strconv.Unquote(field.Tag.Value)
		if err != nil {
			t.Fatal(err)
		}
		if name, _, _ := strings.Cut(reflect.StructTag(tag).Get("json"), ","); name != "" {
			names = append(names, name)
		}
	}
	return names
}

// stringConstants returns the constants of a group whose values are string literals.
func stringConstants(t *testing.T, group *ast.GenDecl) map[string]string {
	t.Helper()
	constants := map[string]string{}
	for _, spec := range group.Specs {
		value, ok := spec.(*ast.ValueSpec)
		if !ok || len(value.Values) != 1 {
			continue
		}
		literal, ok := value.Values[0].(*ast.BasicLit)
		if !ok || literal.Kind != token.STRING {
			continue
		}
		text, err := strconv.Unquote(literal.Value)
		if err != nil {
			t.Fatal(err)
		}
		constants[value.Names[0].Name] = text
	}
	return constants
}

// TestTroubleshootingNamesOnlyListedMetrics checks the page against docs/reference/metrics.md,
// which internal/node compares with the metrics that a node serves.
func TestTroubleshootingNamesOnlyListedMetrics(t *testing.T) {
	metric := regexp.MustCompile(`conclave_[a-z_]+`)
	histogramSuffix := regexp.MustCompile(`_(bucket|count)$`)
	listed := metric.FindAllString(readPage(t, "docs/reference/metrics.md"), -1)
	named := metric.FindAllString(readPage(t, troubleshootingPage), -1)
	if len(named) < 15 {
		t.Fatalf("%s names only %d metrics", troubleshootingPage, len(named))
	}
	for _, name := range named {
		if !slices.Contains(listed, histogramSuffix.ReplaceAllString(name, "")) {
			t.Errorf("%s names %s, which docs/reference/metrics.md doesn't list", troubleshootingPage, name)
		}
	}
}
