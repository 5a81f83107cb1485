package layered

import (
	"path"
	"slices"
	"strings"
)

// The base is the first layer of a channel or render. This file has the rules for layers that nothing declares.

// assumedBase is the only folder that counts as a base without a channel. If shared/ counted too, a check would merge
// shared/db.yaml into the db.yaml of every service next to it, and could refuse a correct import.
const assumedBase = "base"

// UsualBaseNames lists the folder names that suggest a base. They suffice for a warning, or for the console's columns.
var UsualBaseNames = []string{assumedBase, "common", "default", "defaults", "global", "shared"}

// IsAssumedBase reports whether a folder counts as the base of the folders next to it.
func IsAssumedBase(folder string) bool { return path.Base(folder) == assumedBase }

// AssumedBaseOf returns the base next to a folder: app/base/ for app/prod/.
func AssumedBaseOf(folder string) string {
	return FolderOf(strings.TrimSuffix(folder, "/")) + assumedBase + "/"
}

// AssumedBaseAround returns the innermost base/ that contains a key, and the parent of that folder. base is "" if there
// is none.
func AssumedBaseAround(key string) (parent, base string) {
	at := strings.LastIndex("/"+key, "/"+assumedBase+"/")
	if at < 0 {
		return "", ""
	}
	return key[:at], key[:at] + assumedBase + "/"
}

// LooksLikeBase reports whether a folder has one of UsualBaseNames, in any letter case.
func LooksLikeBase(folder string) bool {
	return slices.Contains(UsualBaseNames, strings.ToLower(path.Base(folder)))
}

// overriddenByBase returns the layer that a last layer named base/ would override, or "". Only a sibling counts, and no
// other usual name of a base, because global/ or shared/ may be last on purpose.
func overriddenByBase(layers []string) string {
	for _, layer := range layers[:max(len(layers)-1, 0)] {
		if AssumedBaseOf(layer) == layers[len(layers)-1] && !LooksLikeBase(layer) {
			return layer
		}
	}
	return ""
}

// MaxBaseKeys is the number of keys beyond which BaseFinder.List may give up.
const MaxBaseKeys = 1000

// BaseFinder finds the keys that other keys override. It lists each folder at most once.
type BaseFinder struct {
	Declared []Stack
	// Exists reports whether a key exists.
	Exists func(key string) bool
	// List returns the sorted keys of a folder, or nil if they are unknown. It is called only for a file that is named
	// for its layer. If List is nil, no key has a pair.
	List func(folder string) []string
	// HasKeys is optional, and reports whether a folder has any key. It saves calls of Exists for many keys.
	HasKeys func(folder string) bool

	indexes map[string]baseIndex
	// hasBaseIn has the result of HasKeys for the base/ in each parent folder.
	hasBaseIn map[string]bool
}

// Find returns the keys that a key overrides. They are its namesakes in earlier layers, the nearest first, or else the
// base of its pair.
func (f *BaseFinder) Find(key string) (bases []string, isPair bool) {
	stacks := f.overlayStacks(key)
	// Many channels may share the earlier layers, and Exists may take a request.
	var absent []string
	for _, stack := range stacks {
		at := stack.LayerIndex(key)
		name := strings.TrimPrefix(key, stack.Layers[at])
		for _, earlier := range slices.Backward(stack.Layers[:at]) {
			switch namesake := earlier + name; {
			case slices.Contains(absent, namesake):
			case f.Exists(namesake):
				bases = append(bases, namesake)
			default:
				absent = append(absent, namesake)
			}
		}
		if len(bases) > 0 {
			return bases, false
		}
	}
	for _, stack := range stacks {
		if f.List == nil || !stack.hasNamedOverlay(key) {
			continue
		}
		baseLayer, layer := stack.Layers[0], stack.Layers[stack.LayerIndex(key)]
		name, isPaired := f.indexOf(baseLayer).pairedName(layer, key[len(layer):])
		if isPaired && f.Exists(baseLayer+name) {
			return []string{baseLayer + name}, true
		}
	}
	return nil, false
}

// overlayStacks returns the stacks in which a key is an overlay: the declared ones, and then the assumed ones, the
// innermost first. A declared layer, such as app/, may hold app/base/ and app/prod/. So the assumed stacks always
// follow, unless the key is in a base/.
func (f *BaseFinder) overlayStacks(key string) (stacks []Stack) {
	for _, stack := range f.Declared {
		if stack.LayerIndex(key) > 0 {
			stacks = append(stacks, stack)
		}
	}
	declared := len(stacks)
	for folder := range foldersOf(key) {
		if IsAssumedBase(folder) {
			return stacks[:declared]
		}
		if f.mayHaveAssumedBase(folder) {
			stacks = slices.Insert(stacks, declared, Stack{Layers: []string{AssumedBaseOf(folder), folder}})
		}
	}
	return stacks
}

// mayHaveAssumedBase returns false if the base/ next to a folder is known to have no keys.
func (f *BaseFinder) mayHaveAssumedBase(folder string) bool {
	if f.HasKeys == nil {
		return true
	}
	if f.hasBaseIn == nil {
		f.hasBaseIn = map[string]bool{}
	}
	parent := FolderOf(strings.TrimSuffix(folder, "/"))
	hasBase, isKnown := f.hasBaseIn[parent]
	if !isKnown {
		hasBase = f.HasKeys(AssumedBaseOf(folder))
		f.hasBaseIn[parent] = hasBase
	}
	return hasBase
}

func (f *BaseFinder) indexOf(baseLayer string) baseIndex {
	if f.indexes == nil {
		f.indexes = map[string]baseIndex{}
	}
	if _, isKnown := f.indexes[baseLayer]; !isKnown {
		f.indexes[baseLayer] = newBaseIndex(baseLayer, f.List(baseLayer))
	}
	return f.indexes[baseLayer]
}
