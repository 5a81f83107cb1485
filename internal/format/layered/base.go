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

// LooksLikeBase reports whether a folder has one of UsualBaseNames, in any letter case.
func LooksLikeBase(folder string) bool {
	return slices.Contains(UsualBaseNames, strings.ToLower(path.Base(folder)))
}

// MaxBaseKeys is the number of keys beyond which the list function of FindBases may give up.
const MaxBaseKeys = 1000

// FindBases returns the keys that a key overrides. They are its namesakes in earlier layers, the nearest first, or else
// the base of its pair. exists reports whether a key exists. list returns the sorted keys of a folder, or nil if they
// are unknown. FindBases calls list only for a file that is named for its layer.
func FindBases(
	key string, declared []Stack, exists func(key string) bool, list func(folder string) []string,
) (bases []string, isPair bool) {
	isInBase := slices.ContainsFunc(strings.Split(FolderOf(key), "/"), IsAssumedBase)
	stacks := slices.DeleteFunc(StacksOf(key, declared), func(s Stack) bool { return s.IsAssumed })
	if !isInBase {
		// A declared layer, such as app/, may hold app/base/ and app/prod/. So the assumed stacks always follow.
		assumed := StacksOf(key, nil)
		slices.Reverse(assumed) // The innermost comes first.
		stacks = append(stacks, assumed...)
	}
	for _, stack := range stacks {
		at := stack.LayerIndex(key)
		name := strings.TrimPrefix(key, stack.Layers[at])
		for _, earlier := range slices.Backward(stack.Layers[:at]) {
			if exists(earlier + name) {
				bases = append(bases, earlier+name)
			}
		}
		if len(bases) > 0 {
			return bases, false
		}
	}
	for _, stack := range stacks {
		if !stack.hasNamedOverlay(key) {
			continue
		}
		keys := list(stack.Layers[0])
		base := pairedBase(stack, key, keys, bySpelling(keys))
		if base != "" && exists(base) {
			return []string{base}, true
		}
	}
	return nil, false
}
