package layered

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config/document"
)

// Pair is a file of the base, with the overlays that are named for their layer and override it.
type Pair struct {
	// Names are relative to the layers. The base's name comes first.
	Names []string `json:"names"`
	// Keys lists the existing sources in the framework's order: by name, and then by layer. A render of Names merges
	// the same keys, but by layer first.
	Keys []string `json:"keys"`
	// Profile lists the profiles under which Spring Boot or Quarkus reads the overlays. It is "" for other files.
	Profile string `json:"profile,omitempty"`
}

// Pairs returns the pairs among the keys of some layers. keys must be sorted.
func Pairs(layers, keys []string) []Pair {
	stack := Stack{Layers: layers}
	overlays := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !stack.hasNamedOverlay(key) })
	var pairs []Pair
	for _, found := range FindPairs(overlays, keys, []Stack{stack}) {
		var pair Pair
		for _, key := range found.Candidates {
			if _, exists := slices.BinarySearch(keys, key); !exists {
				continue
			}
			pair.Keys = append(pair.Keys, key)
			name := strings.TrimPrefix(key, layers[stack.LayerIndex(key)])
			if !slices.Contains(pair.Names, name) {
				pair.Names = append(pair.Names, name)
			}
		}
		if slices.Contains([]string{"application.yaml", "application.properties"}, Relax(path.Base(pair.Names[0]))) {
			pair.Profile = stack.profile()
		}
		pairs = append(pairs, pair)
	}
	return pairs
}

// Environment holds the values of some layers, and finds the sources of each file.
type Environment struct {
	Layers []string
	values map[string]document.Part
	// pairs has each pair under all its names.
	pairs map[string]Pair
}

// NewEnvironment pairs the files of some layers. values is indexed by key.
func NewEnvironment(layers []string, values map[string]document.Part) *Environment {
	e := &Environment{Layers: layers, values: values, pairs: map[string]Pair{}}
	for _, pair := range Pairs(layers, slices.Sorted(maps.Keys(values))) {
		for _, name := range pair.Names {
			e.pairs[name] = pair
		}
	}
	return e
}

// Names returns the names of the files, relative to their layers. They are unsorted, and may repeat.
func (e *Environment) Names() (names []string) {
	for key := range e.values {
		for _, layer := range e.Layers {
			if name, isInLayer := strings.CutPrefix(key, layer); isInLayer {
				names = append(names, name)
			}
		}
	}
	return names
}

// Sources returns the values of some names in some of the layers, in the order of Pair.Keys.
func (e *Environment) Sources(layers []string, names ...string) (sources []document.Part) {
	for _, name := range names {
		for _, layer := range layers {
			if value, exists := e.values[layer+name]; exists {
				sources = append(sources, value)
			}
		}
	}
	return sources
}

// PairOf returns the pair to which a name belongs. For any other name, the result has only that name, and no keys.
func (e *Environment) PairOf(name string) Pair {
	if pair, isPaired := e.pairs[name]; isPaired {
		return pair
	}
	return Pair{Names: []string{name}}
}

// WithOverlays returns the sources of a name in some of the layers. If the name is the base of a pair, they include the
// paired overlays.
func (e *Environment) WithOverlays(layers []string, name string) []document.Part {
	if pair := e.PairOf(name); pair.Names[0] == name {
		return e.Sources(layers, pair.Names...)
	}
	return e.Sources(layers, name)
}
