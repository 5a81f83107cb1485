// Package scenes embeds the transcripts that TestScenes checks, so that the
// console's tour plays the same files. It is not part of the public API.
package scenes

import "embed"

// Files holds the transcripts, named NN-name.txt.
//
//go:embed *.txt
var Files embed.FS
