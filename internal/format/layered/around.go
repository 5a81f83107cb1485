package layered

import "strings"

// FoldersAround returns the folders that may have a source of the same document as a key. hasKeys reports whether a
// folder has any key.
func FoldersAround(key string, declared []Stack, hasKeys func(folder string) bool) (folders []string) {
	for _, stack := range StacksOf(key, declared) {
		if !stack.IsAssumed || hasKeys(stack.Layers[0]) {
			folders = append(folders, stack.Layers...)
		}
	}
	// Each folder next to a base/ counts as its overlay.
	if at := strings.Index("/"+key, "/base/"); at >= 0 {
		folders = append(folders, key[:at])
	}
	return folders
}
