package agent

import (
	"bytes"
	"fmt"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/pkg/client"
)

// syntaxWarningsMax limits the warnings for one tree.
const syntaxWarningsMax = 8

// checkedFile is a file's value with its syntax error, or nil.
type checkedFile struct {
	value   []byte
	mistake *document.DecodeError
}

// syntaxWarnings returns a warning for each file in c that doesn't parse, up to syntaxWarningsMax. A node serves
// a single stored file without parsing it. The agent still delivers such a file, because it may be the program's
// own template. It sets c.checked, so that the next call parses only the files that have changed.
//
// No warning names a field, because a saved copy doesn't record whether its keys are sensitive.
func (a *Agent) syntaxWarnings(source client.CopySource, c *content) (warnings []string) {
	var earlier map[string]checkedFile
	if a.currentContent != nil {
		earlier = a.currentContent.checked
	}
	c.checked = map[string]checkedFile{}
	for _, file := range a.unparsedFiles(source, c) {
		checked, isKnown := earlier[file.Key]
		if !isKnown || !bytes.Equal(checked.value, file.Value) {
			checked.mistake = new(document.Workspace).Mistake(file)
		}
		checked.value = file.Value // The earlier value would keep its whole document in memory.
		c.checked[file.Key] = checked
		if checked.mistake != nil {
			warnings = append(warnings, fmt.Sprintf("%q doesn't parse as %s: %v; to reject such a file, use --check",
				file.Key, document.FileFormat(file), checked.mistake.WithoutNames()))
		}
		if len(warnings) == syntaxWarningsMax {
			break
		}
	}
	return warnings
}

// unparsedFiles returns the files in c that no node has parsed. The extension of each result's Key selects the
// parser. source holds the values of --key and --format.
func (a *Agent) unparsedFiles(source client.CopySource, c *content) []document.Part {
	if a.options.To == "" { // Return all files of --to-dir. Environment variables have none.
		var files []document.Part
		for _, file := range c.files {
			files = append(files, document.Part{Key: file.Path, Value: file.Bytes})
		}
		return files
	}
	if a.template != nil { // The agent made the file itself.
		return []document.Part{{Key: a.options.To, Value: c.data}}
	}
	if len(source.Keys) == 0 { // Without --key, the node generated the document.
		return nil
	}

	file := document.Part{Key: source.Keys[0], Value: c.data}
	storedFormat := document.FileFormat(file)
	requestedFormat := document.Format(source.Format)
	if requestedFormat != "" && requestedFormat != storedFormat {
		return nil // The node parsed the file to convert it, as for --key app.yaml --format json.
	}
	if storedFormat == "" { // The key's name implies no format, but the name of --to may.
		file.Key = a.options.To
	}
	return []document.Part{file}
}
