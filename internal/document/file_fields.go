package document

import "github.com/conclave-dev/conclave/internal/document/internal/docmodel"

// Field is a scalar of a file, as the file's readers get it.
type Field struct {
	// Name is the field's path as a property, such as db.hosts[0].
	Name string
	// Value has no quotes or escapes.
	Value string
	Line  int
}

// Fields returns the scalars of all documents in a file, or none if the value has no format. It returns a
// *DecodeError for a syntax error, and ErrTooLarge if the names or aliases expand too far.
func (w *Workspace) Fields(file Part) ([]Field, error) {
	if docmodel.FormatOf(file) == "" {
		return nil, nil
	}
	parser := w.newFileParser()
	if err := parser.parse(&file); err != nil {
		return nil, err
	}
	list := flattener{expandsLists: true}
	for _, doc := range parser.Documents {
		list.add("", doc.Root)
	}
	if list.nameBytes > MaxRenderBytes {
		return nil, docmodel.ErrRenderTooLarge
	}
	fields := make([]Field, len(list.fields))
	for i, field := range list.fields {
		fields[i] = Field{Name: field.name, Value: flatValue(field.Node), Line: int(field.Line)}
	}
	return fields, nil
}
