package cli

import (
	"sync"
	_ "unsafe" // for go:linkname

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

//go:linkname cobraCompletions github.com/spf13/cobra.flagCompletionFunctions
var cobraCompletions map[*pflag.Flag]cobra.CompletionFunc

//go:linkname cobraCompletionsMu github.com/spf13/cobra.flagCompletionMutex
var cobraCompletionsMu *sync.RWMutex

// releaseCommandTrees lets the garbage collector free the command trees of earlier command lines. Their flags no
// longer complete afterwards.
//
// Cobra keeps each flag's completion in a global map, and has no function that removes one. The program builds one
// tree, but these tests build thousands, which every collection would have to scan.
func releaseCommandTrees() {
	cobraCompletionsMu.Lock()
	defer cobraCompletionsMu.Unlock()
	clear(cobraCompletions)
}
