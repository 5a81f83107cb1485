package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// layout names a file in the base, and the file of each environment.
type layout struct {
	// base is the base's key, and overlay the name of an environment's file, with ENV or Env for the environment.
	base, overlay string
	isPair        bool
}

var layouts = map[string]layout{
	"Spring":                {"base/application.yaml", "application-ENV.yaml", true},
	".NET":                  {"base/appsettings.json", "appsettings.Env.json", true},
	"dotenv":                {"base/.env", ".env.ENV", true},
	"bare name":             {"base/default.yml", "ENV.yml", true},
	"Rails":                 {"base/settings.yml", "settings/ENV.yml", true},
	"base of another name":  {"common/application.yaml", "application-ENV.yaml", true},
	"longer word":           {"base/app.yaml", "app-ENVucts.yaml", false},
	"no separator":          {"base/app.yaml", "ENVapp.yaml", false},
	"name of another layer": {"base/app.yaml", "app-qa.yaml", false},
	"name of another file":  {"base/app.yaml", "log-ENV.yaml", false},
}

// layoutFixture is a store with a layout, and the channels staging and prod.
type layoutFixture struct {
	*apiFixture
	layout
	baseLayer, baseName string
}

func newLayoutFixture(t *testing.T, l layout) *layoutFixture {
	f := &layoutFixture{apiFixture: newAPIFixture(t), layout: l}
	f.baseLayer, f.baseName, _ = strings.Cut(l.base, "/")
	f.write(l.base, "pool", 4, "retries", 3)
	f.write(f.key("staging"), "pool", 32, "retries", 7)
	f.write(f.key("prod"), "pool", 16)
	f.want("import pay config", "", 0, "")
	for _, name := range []string{"staging", "prod"} {
		f.want(fmt.Sprintf("channel set pay %s --layer %s/ --layer %[1]s/", name, f.baseLayer), "", 0, "")
		f.want("rollout start pay "+name, "", 0, "")
	}
	return f
}

func (f *layoutFixture) name(environment string) string {
	return strings.NewReplacer("ENV", environment, "Env", strings.ToUpper(environment[:1])+environment[1:]).
		Replace(f.overlay)
}

func (f *layoutFixture) key(environment string) string {
	return environment + "/" + f.name(environment)
}

// write saves a key's file under config/. fields alternates names and values.
func (f *layoutFixture) write(key string, fields ...any) {
	object, lines := map[string]any{}, ""
	for i := 0; i < len(fields); i += 2 {
		object[fields[i].(string)] = fields[i+1]
		lines += fmt.Sprintf("%s=%v\n", fields[i], fields[i+1])
	}
	text, err := json.Marshal(object) // JSON is also YAML.
	f.check(err)
	if f.isDotenv() {
		text = []byte(lines)
	}
	f.check(os.MkdirAll(filepath.Dir("config/"+key), 0o700))
	f.save("config/"+key, string(text))
}

func (f *layoutFixture) isDotenv() bool { return f.baseName == ".env" }

// says runs a command, and reports whether its output has a text.
func (f *layoutFixture) says(line, in, text string) bool {
	got := f.want(line, in, 0, "")
	return strings.Contains(got.out+got.err, text)
}

// refuses reports whether a command fails. A failure must have the status and the text.
func (f *layoutFixture) refuses(line, in string, status int, text string) bool {
	got := f.run(line, in)
	if got.status != exitOK && (got.status != status || !strings.Contains(got.out+got.err, text)) {
		f.t.Errorf("%s has the status %d, want 0, or %d and %q", line, got.status, status, text)
	}
	return got.status != exitOK
}

func (f *layoutFixture) patch(key, patch string) runResult {
	return f.want("patch pay "+key+" - --if-match *", patch, 0, "")
}

func (f *layoutFixture) limitPool() {
	f.want("schema set pay "+f.baseLayer+"/ -", `{"properties":{"pool":{"maximum":100}}}`, 0, "")
}

func (f *layoutFixture) get(target string) (body, warnings string) {
	response, err := http.Get(f.server.URL + target)
	f.check(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	f.check(err)
	return string(text), strings.Join(response.Header.Values("Conclave-Warning"), "\n")
}

// pairingPlaces has each place that pairs files, with a probe that reports whether the place treats the layout's files
// as a pair. TestAfterReportsOverriddenFields covers the operator, and test/e2e/console/pairs.test.js the console's
// pages.
var pairingPlaces = map[string]struct {
	// needsKinds is set if the place concerns schemas, sections or kinds, which dotenv files lack.
	needsKinds bool
	pairs      func(*layoutFixture) bool
}{
	"check: schema": {true, func(f *layoutFixture) bool {
		f.limitPool()
		f.write(f.key("prod"), "pool", 900)
		return f.refuses("check pay config", "", exitUsage, "breaks its schema after the merge")
	}},
	"import: schema": {true, func(f *layoutFixture) bool {
		f.limitPool()
		f.write(f.key("prod"), "pool", 900)
		return f.refuses("import pay config", "", exitUsage, "breaks its schema after the merge")
	}},
	"check: field warnings": {true, func(f *layoutFixture) bool {
		f.write(f.base, "size", 4, "retries", 3)
		return f.says("check pay config", "", "has left the base")
	}},
	"check: moved section": {true, func(f *layoutFixture) bool {
		cache := map[string]int{"ttl": 5}
		f.write(f.base, "pool", 4, "cache", cache)
		f.want("import pay config", "", 0, "")
		f.write(f.base, "pool", 4)
		f.write(f.key("prod"), "pool", 16, "cache", cache)
		f.want("check pay config", "", 0, "channel staging would lose the section /cache")
		return !f.says("check pay config", "", "channel prod would lose")
	}},
	"check: renamed overlay": {false, func(f *layoutFixture) bool {
		f.check(os.Rename("config/"+f.key("prod"), "config/prod/renamed.yaml"))
		return f.refuses("check pay config --prune", "", exitUsage, fmt.Sprintf("the file replaces %q", f.key("prod")))
	}},
	"check: deleted overlay": {false, func(f *layoutFixture) bool {
		f.check(os.Remove("config/" + f.key("prod")))
		f.save("config/prod/notes.txt", "A layer needs a key.")
		return f.says("check pay config --prune", "", fmt.Sprintf("prod would get only the values of %q", f.base))
	}},
	"check: deleted base": {false, func(f *layoutFixture) bool {
		f.check(os.Remove("config/" + f.base))
		f.save("config/"+f.baseLayer+"/notes.txt", "A layer needs a key.")
		return f.says("check pay config --prune", "", fmt.Sprintf("prod would get only the values of %q", f.key("prod")))
	}},
	"diff of two environments": {false, func(f *layoutFixture) bool {
		want := `"overlays":["` + f.name("prod") + `","` + f.name("staging") + `"]`
		const line = "diff pay --from-channel prod --to-channel staging"
		hasOverlays := f.says(line+" -o json", "", want)
		inherits := f.says(line, "", "- /retries: 3") || f.says(line, "", `- /retries: "3"`)
		if hasOverlays != inherits {
			f.t.Errorf("diff names the overlays: %v, but shows prod's inherited field: %v", hasOverlays, inherits)
		}
		return inherits
	}},
	"diff of one environment": {false, func(f *layoutFixture) bool {
		f.patch(f.base, `{"pool":9}`)
		line := "diff pay --from-channel prod --to-layer " + f.baseLayer + "/ --to-layer prod/"
		f.want(line, "", 0, "+ /pool: ")
		return f.says(line, "", "overridden if the program also reads "+f.key("prod")+": /pool\n")
	}},
	"preview: overridden here": {false, func(f *layoutFixture) bool {
		f.patch(f.base, `{"pool":9,"retries":9}`)
		f.want("rollout start pay prod --dry-run", "", 0, "+ /pool: ")
		return f.says("rollout start pay prod --dry-run", "", "also reads "+f.key("prod")+": /pool\n")
	}},
	"preview: overridden in staging": {false, func(f *layoutFixture) bool {
		f.patch(f.base, `{"retries":9}`)
		return f.says("rollout start pay prod --dry-run", "", "overridden in channel staging, so never run there: /retries")
	}},
	"preview: undone in staging": {false, func(f *layoutFixture) bool {
		f.patch(f.key("staging"), `{"pool":0}`)
		f.want("rollout start pay staging --now", "", 0, "")
		f.want("rollout undo pay staging", "", 0, "")
		f.patch(f.key("prod"), `{"pool":0}`)
		// Files of one name are marked without being a pair.
		isNamesake := f.name("prod") == f.name("staging")
		return f.says("rollout start pay prod --dry-run", "", "tried in channel staging") && !isNamesake
	}},
	"patch: null": {false, func(f *layoutFixture) bool {
		return strings.Contains(f.patch(f.key("staging"), `{"pool":null}`).err, "readers get the base's value")
	}},
	"patch: lookalike": {false, func(f *layoutFixture) bool {
		return strings.Contains(f.patch(f.key("prod"), `{"Retries":1}`).err, "only in case or separators")
	}},
	"patch: list index": {true, func(f *layoutFixture) bool {
		f.patch(f.base, `{"hosts":["a","b"]}`)
		return strings.Contains(f.patch(f.key("prod"), `{"hosts":{"1":"c"}}`).err, "merges lists by index")
	}},
	"patch: schema": {true, func(f *layoutFixture) bool {
		f.limitPool()
		return f.refuses("patch pay "+f.key("prod")+" - --if-match *", `{"pool":900}`, exitUsage, "breaks its schema")
	}},
	"kind of a whole key": {true, func(f *layoutFixture) bool {
		return f.says("put pay "+f.key("prod")+" -", "[1]", "is a list, but overrides an object")
	}},
	"render without the overlay": {false, func(f *layoutFixture) bool {
		return f.says("render pay --channel prod --key "+f.baseName, "", "which this render omits")
	}},
	"render without the base": {false, func(f *layoutFixture) bool {
		if f.says("render pay --channel prod --key "+f.baseName+" --key "+f.name("prod"), "", "omits") {
			f.t.Error("a render of both files warns of an omitted file")
		}
		return f.says("render pay --channel prod --key "+f.name("prod"), "",
			fmt.Sprintf("has a file that %q overrides and this render omits", f.name("prod")))
	}},
	"start: schema": {true, func(f *layoutFixture) bool {
		f.patch(f.key("prod"), `{"pool":900}`)
		target := "/v1/render/pay?format=tree&overlay=prod/&prefix=" + f.baseLayer + "/"
		before, _ := f.get(target)
		f.limitPool()
		if after, _ := f.get(target); after != before || !strings.Contains(after, f.load("config/"+f.base)) {
			f.t.Errorf("GET %s = %q, want the unmerged files %q", target, after, before)
		}
		return f.refuses("rollout start pay prod --dry-run", "", exitFailure, "breaks its schema after the merge")
	}},
	"the console's route": {false, func(f *layoutFixture) bool {
		body, _ := f.get("/v1/pairs/pay?overlay=prod/&prefix=" + f.baseLayer + "/")
		return strings.Contains(body, `"keys":["`+f.base+`","`+f.key("prod")+`"]`)
	}},
}

func TestEveryPlacePairsTheSameFiles(t *testing.T) {
	tier.Long(t)
	for name, l := range layouts {
		for place, probe := range pairingPlaces {
			if probe.needsKinds && name == "dotenv" {
				continue
			}
			t.Run(name+"/"+place, func(t *testing.T) {
				if got := probe.pairs(newLayoutFixture(t, l)); got != l.isPair {
					t.Errorf("%s pairs %s with %s: %v, want %v", place, l.overlay, l.base, got, l.isPair)
				}
			})
		}
	}
}

func TestPreviewOfPairKeepsEachFileUnderItsName(t *testing.T) {
	f := newLayoutFixture(t, layouts["Spring"])
	f.patch(f.base, `{"pool":9}`)
	f.patch(f.key("prod"), `{"pool":20}`)
	got := f.want("rollout start pay prod --dry-run -o json", "", 0, "").out
	for _, want := range []string{
		`{"key":"application-prod.yaml","change":"modified","fields":[{"field":"/pool","before":16,"after":20}]}`,
		`{"key":"application.yaml","change":"modified","fields":[{"field":"/pool","before":4,"after":9}],`,
		`"override":{"key":"prod/application-prod.yaml","fields":["/pool"]}}`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("rollout start --dry-run = %s, want %s", got, want)
		}
	}
	if strings.Contains(got, `"channel":"prod"`) {
		t.Errorf("rollout start --dry-run = %s, want marks only for other channels", got)
	}
	// The fields of a sensitive overlay stay hidden.
	f.want("access set pay -", `{"sensitive":["prod/"]}`, 0, "")
	f.want("rollout start pay prod --dry-run --admin", "", 0, "also reads prod/application-prod.yaml\n")
}

func TestDiffOfPairKeepsRecordOfEachFile(t *testing.T) {
	f := newLayoutFixture(t, layouts["Spring"])
	f.want("put pay staging/application.yaml -", "pool: 5", 0, "")
	got := f.want("diff pay --from-layer prod/ --to-layer staging/ -o json", "", 0, "").out
	for _, want := range []string{
		`{"key":"application-prod.yaml","change":"deleted"`,
		`{"key":"application-staging.yaml","change":"created"`,
		`{"key":"application.yaml","change":"modified","fields":[{"field":"/pool","before":4,"after":5}],"pair":` +
			`{"base":"application.yaml","overlays":["application-prod.yaml","application-staging.yaml"],"difference":` +
			`{"key":"application.yaml","change":"modified","fields":[{"field":"/pool","before":16,"after":32}`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("diff = %s, want %s", got, want)
		}
	}
}

func TestDiffNotesDifferenceThatOverlaysOverride(t *testing.T) {
	f := newLayoutFixture(t, layouts[".NET"])
	const line = "diff pay --from-layer prod/ --to-layer staging/"
	f.want("put pay prod/appsettings.json -", `{"Hosts":["a","b"]}`, 0, "")
	f.want("put pay staging/appsettings.json -", `{"Hosts":["a","z"]}`, 0, "")
	if f.says(line, "", "also differs") {
		t.Error("diff notes an overridden difference, although no overlay has the field")
	}
	f.patch(f.key("prod"), `{"Hosts":["c"]}`)
	f.patch(f.key("staging"), `{"Hosts":["c"]}`)
	f.want(line, "", 0, `itself also differs in "/Hosts`)
}

func TestPlainWriteDoesNotSearchForBaseOfPair(t *testing.T) {
	f := newLayoutFixture(t, layouts["Spring"])
	request, err := http.NewRequest(http.MethodPut, f.server.URL+"/v1/kv/pay/prod/application.prod.yaml",
		strings.NewReader("[1]"))
	f.check(err)
	request.Header.Set("Content-Type", "application/yaml")
	response, err := http.DefaultClient.Do(request)
	f.check(err)
	defer response.Body.Close()
	if warning := response.Header.Get("Conclave-Warning"); response.StatusCode >= 300 || warning != "" {
		t.Errorf("PUT = %s with the warning %q, want success without one", response.Status, warning)
	}
	f.want("put pay "+f.key("prod")+" -", "[1]", 0, "is a list, but overrides an object")
}

func TestDiffComparesUnmergeablePairByName(t *testing.T) {
	f := newLayoutFixture(t, layouts["Spring"])
	const profiles = "pool: 4\n---\nspring.config.activate.on-profile: prod\nretries: 1\n"
	f.want("put pay "+f.base+" -", profiles, 0, "")
	const line = "diff pay --from-layer prod/ --to-layer staging/"
	f.want(line, "", 0, "deleted application-prod.yaml")
	f.want(line, "", 0, "pass --profile")
	f.want(line+" --profile prod", "", 0, "- /retries: 1")
}

func TestCheckAcceptsRenameThatKeepsThePair(t *testing.T) {
	f := newLayoutFixture(t, layouts["Spring"])
	f.check(os.Rename("config/"+f.key("prod"), "config/prod/application-prod.yml"))
	if f.says("check pay config --prune", "", "only the values of") {
		t.Error("check warns that prod loses its overrides, want no such warning")
	}
	if f.says("check pay config --prune", "", "rename it in all layers") {
		t.Error("check warns of a rename in one layer, want no such warning")
	}
}

func TestCheckTakesNoOverlayOfAnotherFileForARename(t *testing.T) {
	f := newLayoutFixture(t, layouts["Spring"])
	f.write("base/log.yaml", "level", 1)
	f.write("base/db.yaml", "port", 1)
	f.write("prod/log.yaml", "level", 2)
	f.want("import pay config", "", 0, "")
	f.check(os.Remove("config/prod/log.yaml"))
	f.write("prod/db-prod.yaml", "port", 2)
	f.want("check pay config --prune", "", 0, `only the values of "base/log.yaml"`)
	// Readers of log.yaml lose prod's values, although the new name forms a pair.
	f.write("prod/log-prod.yaml", "level", 2)
	f.want("check pay config --prune", "", exitUsage, "config/prod/log-prod.yaml: the file replaces")
}

func TestLiveRenderOfOnlyAnOverlayAdvisesAddingTheBase(t *testing.T) {
	f := newLayoutFixture(t, layouts["Spring"])
	const advice = "add the file that it overrides as the first key"
	_, warnings := f.get("/v1/render/pay?prefix=base/&overlay=prod/&key=" + f.name("prod"))
	got := f.want("render pay --prefix base/ --overlay prod/ --key "+f.name("prod"), "", 0, "")
	for _, text := range []string{warnings, got.err} {
		if strings.Count(text, advice) != 1 || strings.Contains(text, "spelling") || strings.Contains(text, f.baseName) {
			t.Errorf("the render warns %q, want only %q, without the base's name", text, advice)
		}
	}
}

func TestCheckWarnsIfAPairedOverlayStopsOverridingASection(t *testing.T) {
	f := newLayoutFixture(t, layouts["Spring"])
	f.write(f.base, "pool", 4, "db", map[string]any{"host": "test"})
	f.write(f.key("prod"), "pool", 16, "db", map[string]any{"host": "live"})
	f.want("import pay config", "", 0, "")
	f.write(f.key("prod"), "pool", 16)
	f.want("check pay config", "", 0, "would stop overriding the section /db for channel prod")
}
