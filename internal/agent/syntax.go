package agent

import (
	"fmt"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// syntaxWarningsMax limits the warnings for one tree.
const syntaxWarningsMax = 8

// syntaxWarnings returns a warning for each file in c that doesn't parse, up to syntaxWarningsMax. A node serves
// a single stored file without parsing it. The agent still delivers such a file, because it may be the program's
// own template.
func (a *Agent) syntaxWarnings(source client.CopySource, c *content) (warnings []string) {
	for _, file := range a.unparsedFiles(source, c) {
		syntaxErr := new(document.Workspace).Mistake(file)
		if syntaxErr != nil {
			warnings = append(warnings, fmt.Sprintf("%q doesn't parse as %s: %v; to reject such a file, use --check",
				file.Key, document.FileFormat(file), syntaxErr))
		}
		if len(warnings) == syntaxWarningsMax {
			break
		}
	}
	return warnings
}

// unparsedFiles returns the files in c that no node has parsed: all files of --to-dir, a template's output, or a
// file of --key that is delivered in its stored format. The extension of each result's Key selects the parser.
// source holds the values of --key and --format.
func (a *Agent) unparsedFiles(source client.CopySource, c *content) (files []document.Part) {
	for _, file := range c.files {
		files = append(files, document.Part{Key: file.Path, Value: file.Bytes})
	}
	namedByDestination := document.Part{Key: a.options.To, Value: c.data}
	switch {
	case a.options.To == "": // --to-dir, or variables.
		return files
	case a.template != nil:
		return []document.Part{namedByDestination}
	case len(source.Keys) == 0: // Without --key, the node generated the document.
		return nil
	}
	namedByKey := document.Part{Key: source.Keys[0], Value: c.data}
	format := document.FileFormat(namedByKey)
	switch {
	case format == "" && source.Format == "": // The key's name implies no format, but the name of --to may.
		return []document.Part{namedByDestination}
	case source.Format == "" || document.Format(source.Format) == format:
		return []document.Part{namedByKey}
	}
	return nil // The node parsed the file to convert it, as for --key app.yaml --format json.
}
