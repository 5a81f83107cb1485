package cli

import (
	"archive/tar"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// This file makes ordinary mistakes in a repository, and then runs check, import and rollout start. Its oracle uses
// none of their code: it parses the files, and what the node renders before and after, with a YAML library.

// fileTree maps the path of each file to its text.
type fileTree map[string]string

func newRepository() fileTree {
	return fileTree{
		"base/app.yaml": "name: shop\ndb:\n  host: localhost\n  pool: 8\n  tls:\n    mode: none\n" +
			"cache:\n  size: 64\nhosts:\n  - a\n  - b\n",
		"base/flags.json":     "{\n  \"checkout\": {\n    \"enabled\": false\n  },\n  \"limit\": 5\n}\n",
		"base/worker.yaml":    "queue:\n  name: jobs\nthreads: 2\n",
		"base/log.properties": "log.level=debug\nlog.format=text\n",
		"staging/app.yaml":    "db:\n  host: db.staging\n",
		"prod/app.yaml":       "db:\n  host: db.prod\n  pool: 32\n  tls:\n    mode: full\ncache:\n  size: 512\n",
		"prod/flags.json":     "{\n  \"checkout\": {\n    \"enabled\": true\n  }\n}\n",
		"prod/log.properties": "log.level=warn\n",
	}
}

// repositorySchema is the schema of base/app.yaml in half of the runs.
const repositorySchema = `{"required": ["db"], "properties": {"db": {"type": "object", "additionalProperties": false,
	"properties": {"host": {"type": "string"}, "pool": {"type": "integer"}, "tls": {"type": "object"}}}}}`

func pickOne[T any](random *rand.Rand, list ...T) T { return list[random.IntN(len(list))] }

// misspell drops, doubles or capitalizes a letter of a word.
func misspell(random *rand.Rand, word string) string {
	at := random.IntN(len(word))
	letter := word[at : at+1]
	return word[:at] + pickOne(random, "", letter+letter, strings.ToUpper(letter)) + word[at+1:]
}

// makeMistake changes the repository, and describes the change.
func (r fileTree) makeMistake(random *rand.Rand) string {
	name := pickOne(random, slices.Sorted(maps.Keys(r))...)
	folder, file := path.Split(name)
	switch random.IntN(16) {
	case 0:
		return r.move(name, folder+pickOne(random, "new-"+file, file+".bak", strings.Replace(file, ".yaml", ".yml", 1)))
	case 1:
		return r.move(name, folder+misspell(random, file))
	case 2:
		return r.move(folder, pickOne(random, "production/", "envs/"+folder, misspell(random, path.Clean(folder))+"/"))
	case 3:
		return r.move(pickOne(random, name, name, folder), "")
	case 4:
		emptied, text := pickOne(random, name, name, folder), pickOne(random, "", "\n")
		for other := range r {
			if strings.HasPrefix(other, emptied) {
				r[other] = text
			}
		}
		return "empty " + emptied
	}
	r[name] = mistakeInLines(random, r[name])
	return fmt.Sprintf("edit %s to %q", name, r[name])
}

// move renames a file or folder. If to is empty, it deletes it, unless nothing would remain.
func (r fileTree) move(from, to string) string {
	for _, name := range slices.Sorted(maps.Keys(r)) {
		rest, isMoved := strings.CutPrefix(name, from)
		if !isMoved || len(r) == 1 {
			continue
		}
		text := r[name]
		delete(r, name)
		if to != "" {
			r[to+rest] = text
		}
	}
	return fmt.Sprintf("move %s to %q", from, to)
}

// mistakeInLines comments out, indents or retypes some lines of a file.
func mistakeInLines(random *rand.Rand, text string) string {
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	at := random.IntN(len(lines))
	name, _, _ := strings.Cut(lines[at], ":")
	switch random.IntN(8) {
	case 0, 1:
		lines[at] = "#" + lines[at]
	case 2:
		end := at + 1 + random.IntN(len(lines)-at)
		for i := at; i < end; i++ {
			lines[i] = "# " + lines[i]
		}
	case 3:
		lines[at] = pickOne(random, " ", "  ", "\t") + lines[at]
	case 4:
		lines[at] = strings.TrimPrefix(lines[at], "  ")
	case 5, 6: // Give a field, or a whole section, a value of another type.
		end := at + 1
		for end < len(lines) && leadingSpaces(lines[end]) > leadingSpaces(lines[at]) {
			end++
		}
		value := pickOne(random, "7", "false", `"text"`, "[1]", "{}", `{"a": 1}`)
		lines = slices.Replace(lines, at, end, name+": "+value)
	case 7:
		lines[at] = strings.Replace(lines[at], ": ", ":", 1)
	}
	return strings.Join(lines, "\n") + "\n"
}

func leadingSpaces(line string) int { return len(line) - len(strings.TrimLeft(line, " ")) }

// parseFields parses a file. JSON is a subset of YAML, and a line of a properties file is one field.
func parseFields(name, text string) map[string]any {
	fields := map[string]any{}
	if path.Ext(name) != ".properties" {
		_ = yaml.Unmarshal([]byte(strings.ReplaceAll(text, "\t", " ")), &fields) // Anything else has no fields.
		return fields
	}
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" && line[0] != '#' {
			fields[line] = true
		}
	}
	return fields
}

// missingSections returns the JSON pointers of the outermost non-empty objects of before that after lacks.
func missingSections(before, after map[string]any) (missing []string) {
	for name, value := range before {
		oldSection, _ := value.(map[string]any)
		newSection, _ := after[name].(map[string]any)
		if len(oldSection) > 0 && len(newSection) == 0 {
			missing = append(missing, "/"+name)
			continue
		}
		for _, inner := range missingSections(oldSection, newSection) {
			missing = append(missing, "/"+name+inner)
		}
	}
	return missing
}

// renderEnvironment returns the files that the node merges for an environment. The render must succeed.
func (g *apiFixture) renderEnvironment(environment string) fileTree {
	tree := g.want("render shop --prefix app/base/ --overlay app/"+environment+"/ --format tree", "", 0, "").out
	files := fileTree{}
	archive := tar.NewReader(strings.NewReader(tree))
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		g.check(err)
		text, err := io.ReadAll(archive)
		g.check(err)
		files[header.Name] = string(text)
	}
}

// loss is a section that an environment has lost, or a whole file if section is empty.
type loss struct{ environment, file, section string }

// lossesOf compares an environment's merged files, and its overlays in the store, before and after an import.
func lossesOf(environment string, mergedBefore, mergedAfter, storedAfter fileTree) (losses []loss) {
	compare := func(file, before, after string) {
		oldFields, newFields := parseFields(file, before), parseFields(file, after)
		if len(oldFields) > 0 && len(newFields) == 0 {
			losses = append(losses, loss{environment, file, ""})
			return
		}
		for _, section := range missingSections(oldFields, newFields) {
			losses = append(losses, loss{environment, file, section})
		}
	}
	for file, before := range mergedBefore {
		compare(file, before, mergedAfter[file])
	}
	for name, before := range newRepository() {
		if file, isOverlay := strings.CutPrefix(name, environment+"/"); isOverlay {
			compare(file, before, storedAfter[name])
		}
	}
	return losses
}

// isNamedIn reports whether one warning names the environment, the file and the section.
func (l loss) isNamedIn(messages string) bool {
	for line := range strings.Lines(messages) {
		namesFile := strings.Contains(line, "channel "+l.environment) && strings.Contains(line, "/"+l.file)
		if strings.HasPrefix(line, "warning: ") && namesFile && strings.Contains(line, l.section) {
			return true
		}
	}
	return false
}

func (g *apiFixture) try(line string) runResult {
	var out, messages bytes.Buffer
	status := run(g.t.Context(), g.program("", &out, &messages), words(line))
	g.t.Logf("$ %s\n%s%sstatus %d", line, &out, &messages, status)
	return runResult{status, out.String(), messages.String()}
}

// tryMistakes runs check and import after the mistakes of one seed, and returns the outcome.
func tryMistakes(t *testing.T, seed uint64) string {
	random := rand.New(rand.NewPCG(seed, 0))
	g := newEnvironments(t, newRepository())
	if random.IntN(2) == 0 {
		g.want("schema set shop app/base/app.yaml -", repositorySchema, 0, "")
	}
	for _, channel := range []string{"staging", "prod"} {
		g.want("rollout start shop "+channel, "", 0, "")
	}
	mergedBefore := map[string]fileTree{"staging": g.renderEnvironment("staging"), "prod": g.renderEnvironment("prod")}
	exportBefore := g.want("export shop", "", 0, "").out

	files := newRepository()
	for range pickOne(random, 1, 1, 1, 2, 2, 3) {
		t.Log(files.makeMistake(random))
	}
	g.check(os.RemoveAll("config"))
	g.saveConfig(files)
	flags, storedAfter := gateFlags, fileTree{}
	if random.IntN(4) == 0 {
		flags, storedAfter = strings.TrimSuffix(gateFlags, " --prune"), newRepository()
	}
	maps.Copy(storedAfter, files)

	// The two commands choose their tokens independently, so the node's validation must agree with the local one.
	checked := g.try("check" + flags + pickOne(random, "", asAppUser))
	imported := g.try("import" + flags + pickOne(random, "", asAppUser))
	last := imported
	for _, channel := range []string{"staging", "prod"} {
		if last.status == exitOK {
			last = g.try("rollout start shop " + channel + " --dry-run")
		}
	}
	status := last.status
	if status == exitFailure && strings.Contains(last.err, "(schema_violation)") {
		status = exitUsage // This refusal has the status 1, and check predicts it like any other.
	}
	if checked.status != status || (status != exitOK && status != exitUsage) {
		t.Fatalf("check has status %d, and import with the starts %d; want both 0 or both 2", checked.status, status)
	}
	if imported.status == exitOK && status != exitOK {
		return "refused at the start"
	}
	if imported.status != exitOK {
		if got := g.want("export shop", "", 0, "").out; got != exportBefore {
			t.Errorf("after a refused import, the store has %s, want %s", got, exportBefore)
		}
		return "refused"
	}
	for _, layer := range []string{"base/", "staging/", "prod/"} {
		isInLayer := func(name string) bool { return strings.HasPrefix(name, layer) }
		if !slices.ContainsFunc(slices.Collect(maps.Keys(storedAfter)), isInLayer) {
			t.Errorf("the import passed, and left the layer %s without keys", layer)
		}
	}
	outcome := "passed without a loss"
	for environment, before := range mergedBefore {
		for _, lost := range lossesOf(environment, before, g.renderEnvironment(environment), storedAfter) {
			outcome = "passed with a warning of each loss"
			if !lost.isNamedIn(checked.err) {
				t.Errorf("check has no warning of the loss %+v", lost)
			}
		}
	}
	return outcome
}

func runMistakes(t *testing.T, firstSeed, seeds uint64) {
	outcomes := map[string]int{}
	for seed := firstSeed; seed < firstSeed+seeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { outcomes[tryMistakes(t, seed)]++ })
	}
	t.Logf("outcomes: %v", outcomes)
}

func TestGateCatchesOrdinaryMistakes(t *testing.T) { runMistakes(t, 0, 8) }

// mistakesPerBatch is the number of seeds that one process runs. Cobra keeps every command that has a flag completion
// in a global map, so a process holds about 7 MB for each seed that it has run.
const mistakesPerBatch = 50

var mistakesBatch = flag.Uint64("mistakes-batch", 0, "run only the batch of mistakes that starts at this seed")

func TestGateCatchesOrdinaryMistakesWithManySeeds(t *testing.T) {
	tier.Long(t)
	if *mistakesBatch != 0 {
		runMistakes(t, *mistakesBatch, mistakesPerBatch)
		return
	}
	const firstSeed, seeds = 8, 1000
	for seed := firstSeed; seed < firstSeed+seeds; seed += mistakesPerBatch {
		batchFlag := fmt.Sprint("-mistakes-batch=", seed)
		batch := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", batchFlag)
		if printed, err := batch.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", batch, err, printed)
		}
	}
}
