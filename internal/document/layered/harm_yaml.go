package layered

import (
	"bytes"
	"regexp"

	"github.com/conclave-dev/conclave/internal/document"
)

// The YAML library has gaps: it rejects some valid YAML that other parsers read.

// gapText is the advice for a file that fails only at a gap.
const gapText = "the store can serve this file, but can't merge or convert it, because its parser reads no " +
	`%YAML 1.2, no \/, no surrogate pair, and no tab at the start of a block of text`

// gapOrEscape matches the directive %YAML 1.2, a block scalar that starts with a tab, the start of a surrogate, and any
// other escape. It must consume all escapes, so that the second backslash of a pair starts none.
var gapOrEscape = regexp.MustCompile(`(?m)^%YAML[ \t]+1\.2\b| [|>][-+]? *\r?\n +\t|\\u[dD][89a-fA-F]|\\.`)

// withoutGaps returns a YAML file in which each gap is replaced by something that the library reads, and that has the
// same length. So a parser finds the file's other mistakes at their places. The result has no gaps, but other values.
func withoutGaps(file document.Part) (_ document.Part, hasGaps bool) {
	text, err := document.LabelOf(file).Text(file.Value)
	if err != nil || document.FileFormat(file) != document.YAML {
		return file, false
	}
	file.MediaType = document.YAML.MediaType()
	file.Value = gapOrEscape.ReplaceAllFunc(text, func(match []byte) []byte {
		match = bytes.Clone(match)
		switch {
		case match[0] == '%':
			match[len(match)-1] = '1'
		case match[0] == ' ':
			match[len(match)-1] = '@' // Like the tab, it is valid only within the scalar.
		case match[1] == '/':
			match[1] = 'a'
		case match[1] == 'u' && len(match) > len(`\u`):
			match[2] = 'a'
		}
		return match
	})
	return file, !bytes.Equal(file.Value, text)
}
