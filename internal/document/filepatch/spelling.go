package filepatch

import (
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/jsonpointer"
)

// spellingsOf returns, by JSON pointer, the text of the values whose meaning a conversion to JSON may lose:
//
//   - an unquoted YAML scalar that parsers read differently, such as no or 0755
//   - a TOML date
//   - a variable with quotes or a comment, which Docker keeps as text, or with several assignments
//
// It returns none for a file that it can't read, or that has several documents.
func spellingsOf(file document.Part) map[string]string {
	spellings := map[string]string{}
	format := document.FileFormat(file)
	if format == "" || format == document.JSON || format == document.Properties {
		return spellings
	}
	text, _, err := readText(file)
	if err != nil {
		return spellings
	}
	if format != document.Dotenv {
		if roots, _ := parseRoots(text, format); len(roots) == 1 {
			roots[0].walk("", func(pointer string, n *node) {
				if n.kind == kindAmbiguous || n.isDate {
					spellings[pointer] = n.text
				}
			})
		}
		return spellings
	}
	f, err := parseFlat(text, format)
	if err != nil {
		return spellings
	}
	for name, statements := range f.byName {
		var texts []string
		for _, s := range statements {
			texts = append(texts, s.Raw)
		}
		// Earlier assignments matter only if the last one may refer to them, as in PATH=$PATH:/bin.
		last := statements[len(statements)-1]
		spelling := last.Raw
		if strings.Contains(last.Raw, "$") {
			spelling = strings.Join(texts, ", then ")
		}
		if spelling != last.Value {
			spellings[jsonpointer.Child("", name)] = spelling
		}
	}
	return spellings
}
