package compat

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// facts describes a public surface. It maps each item that users may depend on, such as a flag, to its value,
// which may be empty.
type facts map[string]string

const factSeparator = " => "

func (f facts) String() string {
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(f)) {
		text.WriteString(strings.TrimSuffix(name+factSeparator+f[name], factSeparator) + "\n")
	}
	return text.String()
}

func parseFacts(text string) facts {
	f := facts{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), factSeparator)
		f[name] = value
	}
	return f
}

// breaks describes each released fact that is missing or changed.
func breaks(released, current facts) (found []string) {
	for _, name := range slices.Sorted(maps.Keys(released)) {
		if value, ok := current[name]; !ok {
			found = append(found, "removed: "+name)
		} else if value != withoutDroppedRequirements(released[name], value) {
			found = append(found, fmt.Sprintf("changed: %s: was `%s`, is `%s`", name, released[name], value))
		}
	}
	return found
}

// withoutDroppedRequirements returns a released value without the words "requires=FIELD" that the current value
// lacks. An input that has a required field stays valid when the field becomes optional.
func withoutDroppedRequirements(released, current string) string {
	isDropped := func(word string) bool {
		return strings.HasPrefix(word, "requires=") && !slices.Contains(strings.Split(current, " "), word)
	}
	return strings.Join(slices.DeleteFunc(strings.Split(released, " "), isDropped), " ")
}

func TestBreaksAllowsOnlyFewerRequirements(t *testing.T) {
	released := facts{"source": "requires=a requires=b type=object"}
	for current, wantBreak := range map[string]bool{
		"requires=b type=object": false,
		"type=object":            false,
		"requires=a requires=b requires=c type=object": true,
		"requires=c type=object":                       true,
		"type=string":                                  true,
	} {
		if got := breaks(released, facts{"source": current}); (len(got) > 0) != wantBreak {
			t.Errorf("breaks(%q) = %q, want a break: %v", current, got, wantBreak)
		}
	}
}

func TestReleasedSurfaceIsKept(t *testing.T) {
	root := sourceRoot(t)
	hold := func(name string, read func(t *testing.T, released facts) facts) {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join("testdata", "surface", name+".txt")
			if recorded.release != nil { // A list of the work tree would hide its breaks.
				writeFile(t, path, read(t, nil).String())
			}
			released := parseFacts(readFile(t, path))
			if len(released) == 0 {
				t.Fatalf("%s is empty", path)
			}
			if found := breaks(released, read(t, released)); len(found) > 0 {
				t.Errorf("users of the release depend on these lines of %s; restore them (see doc.go):\n%s",
					path, strings.Join(found, "\n"))
			}
		})
	}
	// The manual shows only the client, whose signatures have the types of pkg/access.
	exported := loadExports(t, root, "./pkg/client", "./pkg/access")
	hold("go", func(_ *testing.T, released facts) facts { return goFacts(exported, released) })
	for name, read := range map[string]func(*testing.T, string) facts{
		"commands": commandFacts, "exit-codes": exitCodeFacts, "client-port": clientPortFacts, "ops-port": opsPortFacts,
		"crd": crdFacts("raftclusters"), "crd-configset": crdFacts("configsets"),
		"crd-configexport":  crdFacts("configexports"),
		"crd-configchannel": crdFacts("configchannels"), "chart": chartFacts, "metrics": metricFacts,
	} {
		hold(name, func(t *testing.T, _ facts) facts {
			// These two link the operator and start hundreds of processes. A recording must list every part.
			if (name == "commands" || name == "exit-codes") && recorded.name == "" {
				tier.CI(t)
			}
			return read(t, root)
		})
	}
}
