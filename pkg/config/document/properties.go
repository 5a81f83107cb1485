package document

import "github.com/conclave-dev/conclave/internal/flatfile"

// propertyLine writes a line for java.util.Properties. It is pure ASCII, so readers
// that assume Latin-1 and readers that assume UTF-8 agree.
func propertyLine(name, value string) (string, error) {
	return flatfile.EscapeProperty(name, `\ =:#!`) + "=" + flatfile.EscapeProperty(value, `\`) + "\n", nil
}
