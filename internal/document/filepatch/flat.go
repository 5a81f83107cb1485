package filepatch

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/flatfile"
	"github.com/conclave-dev/conclave/internal/document/internal/springboot"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// This file patches the flat formats, which have one statement for each field. dotenv.go has the rules for variables.

var (
	flatLineBreak = regexp.MustCompile(`\r*\n|\r`)
	// propertyLine captures a property's separator, and its value with all continuation lines.
	propertyLine = regexp.MustCompile(`(?s)^[ \t\f]*(?:[^\\=: \t\f\r\n]|\\[^\r\n])+` +
		`([ \t\f]*[=:]?[ \t\f]*)` +
		`((?:[^\\\r\n]|\\\r*\n|\\.)*)(?:\r*\n|\r)?`)
)

// statement is an assignment in a flat file.
type statement struct {
	flatfile.Assignment
	// document counts the separators above the statement, such as #---.
	document int
	// isClaimed is set once a change has set or removed the statement.
	isClaimed, isRemoved bool
	// added has the new statements that follow this one.
	added []*statement
}

// section is the start of names in a document, such as "db." or "hosts[".
type section struct {
	document int
	prefix   string
}

// flatFile is a parsed properties or dotenv file, with the edits so far.
type flatFile struct {
	// text ends in a newline, unless it is empty.
	text       string
	format     document.Format
	lines      lineOffsets
	statements []*statement
	// byName and byPrefix have the statements with a name, and those whose name starts with a section's prefix.
	byName, byPrefix map[string][]*statement
	// lastIn has the last statement of each section. The empty prefix stands for the whole document.
	lastIn map[section]*statement
	// defaultDocument gets the new fields. It is -1 if no single document lacks a profile condition.
	defaultDocument int
	quoting         fileQuoting
	// origin has no text. New statements follow it in a file without statements.
	origin   statement
	isAdded  map[string]bool
	edits    []edit
	warnings []string
	// copied is the assignment that is being copied, whose Raw has the value as its source spells it.
	copied *flatfile.Assignment
}

// patchFlat patches a properties or dotenv file. It parses the result again, and returns it only if it has exactly
// the wanted statements.
func patchFlat(text string, format document.Format, changes []change) (patched string, warnings []string, _ error) {
	f, err := parseFlat(text, format)
	if err != nil {
		return "", nil, err
	}
	for _, c := range changes {
		if err := f.apply(c); err != nil {
			return "", nil, c.wrap(err)
		}
	}
	patched, err = applyEdits(text, f.edits)
	if err != nil {
		return "", nil, err
	}
	wanted := f.origin.added
	for _, s := range f.statements {
		if !s.isRemoved {
			wanted = append(wanted, s)
		}
		wanted = append(wanted, s.added...)
	}
	if err := checkGaps(f.statements, wanted); err != nil {
		return "", nil, err
	}
	got, err := readStatements(patched, format)
	if err != nil || !equalStatements(wanted, got) {
		return "", nil, errUnverified
	}
	return patched, f.warnings, nil
}

// equalStatements compares names and values, and where documents start.
func equalStatements(a, b []*statement) bool {
	if !slices.EqualFunc(a, b, func(x, y *statement) bool { return x.Name == y.Name && x.Value == y.Value }) {
		return false
	}
	for i := 1; i < len(a); i++ {
		if (a[i].document == a[i-1].document) != (b[i].document == b[i-1].document) {
			return false
		}
	}
	return true
}

// readStatements returns the statements of all documents in a file.
func readStatements(text string, format document.Format) (statements []*statement, _ error) {
	separators := 0
	reader := flatfile.Reader{
		NextDocument: func(s flatfile.Separator) {
			if s.Spring && len(statements) > 0 {
				separators++
			}
		},
		Assign: func(a flatfile.Assignment) error {
			statements = append(statements, &statement{Assignment: a, document: separators})
			return nil
		},
	}
	read := reader.Dotenv
	if format == document.Properties {
		read = reader.Properties
	}
	data, err := textfile.Decode("the file", []byte(text))
	if err != nil {
		return nil, err
	}
	err = read(data)
	return statements, err
}

func parseFlat(text string, format document.Format) (*flatFile, error) {
	statements, err := readStatements(text, format)
	if err != nil {
		return nil, err
	}
	f := &flatFile{
		text:       withFinalNewline(text),
		format:     format,
		statements: statements,
		byName:     map[string][]*statement{},
		byPrefix:   map[string][]*statement{},
		lastIn:     map[section]*statement{},
		isAdded:    map[string]bool{},
		quoting:    quotingOf(statements),
	}
	f.lines = indexLines(f.text, flatLineBreak)
	for _, s := range statements {
		f.byName[s.Name] = append(f.byName[s.Name], s)
		f.lastIn[section{document: s.document}] = s
		if format == document.Dotenv {
			continue
		}
		for _, end := range nameBoundaries(s.Name) {
			prefix := s.Name[:end+1]
			f.byPrefix[prefix] = append(f.byPrefix[prefix], s)
			f.lastIn[section{s.document, prefix}] = s
		}
	}
	f.defaultDocument = f.soleUnconditionalDocument()
	return f, nil
}

// soleUnconditionalDocument returns the only document, or the only one without a profile condition, or else -1.
func (f *flatFile) soleUnconditionalDocument() int {
	if len(f.statements) == 0 || f.statements[len(f.statements)-1].document == 0 {
		return 0
	}
	isConditional := make([]bool, f.statements[len(f.statements)-1].document+1)
	for _, s := range f.statements {
		if springboot.IsCondition(s.Name) {
			isConditional[s.document] = true
		}
	}
	first := slices.Index(isConditional, false)
	if slices.Contains(isConditional[first+1:], false) {
		return -1
	}
	return first
}

// find returns the statements that a change replaces: the statements of the field and of its items. A removal of a name
// without a value covers the names below it instead.
func (f *flatFile) find(c change) []*statement {
	name := c.name()
	items, children := f.statementsBelow(name)
	found := slices.Concat(f.byName[name], items)
	if len(f.byName[name]) == 0 && c.mayRemoveSection() {
		found = append(found, children...)
	}
	slices.SortFunc(found, func(a, b *statement) int { return a.Line - b.Line })
	return found
}

// statementsBelow returns the items of a name, such as a[0] and a[0].b, and its children, such as a.b and a[key].
func (f *flatFile) statementsBelow(name string) (items, children []*statement) {
	children = slices.Clone(f.byPrefix[name+"."])
	for _, s := range f.byPrefix[name+"["] {
		if leadingIndex.MatchString(s.Name[len(name):]) {
			items = append(items, s)
		} else {
			children = append(children, s)
		}
	}
	return items, children
}

func (f *flatFile) has(c change) bool { return len(f.find(c)) > 0 }

// apply makes the edits for one change.
func (f *flatFile) apply(c change) error {
	if c.value.kind == kindObject { // An empty object changes no member, and a flat file has no empty sections.
		return nil
	}
	found := f.find(c)
	wanted, err := f.assignmentsOf(c, len(found) > 0)
	if err != nil {
		return err
	}
	for _, s := range found {
		if s.document != found[0].document {
			return fmt.Errorf("is in several documents, at lines %d and %d", found[0].Line, s.Line)
		}
		if s.isClaimed {
			return errTwice
		}
		s.isClaimed, s.isRemoved = true, true
	}
	for _, a := range wanted {
		switch existing := f.byName[a.Name]; len(existing) {
		case 0:
			err = f.add(a, found)
		case 1:
			err = f.set(existing[0], a.Value)
		default:
			err = fmt.Errorf("is set more than once, at lines %d and %d", existing[0].Line, existing[1].Line)
		}
		if err != nil {
			return err
		}
	}
	for _, s := range found {
		if !s.isRemoved {
			continue
		}
		if f.format == document.Dotenv && s.hasNextAssignment() {
			return fmt.Errorf("at line %d %w", s.Line, errNextAssignment)
		}
		f.edits = append(f.edits, edit{start: f.lines.start(s.Line), end: f.endOf(s)})
	}
	return nil
}

// assignmentsOf returns the assignments that a change's field should have. exists is set if the file has the field.
func (f *flatFile) assignmentsOf(c change, exists bool) ([]flatfile.Assignment, error) {
	// A copy has the whole name from another file, so it means both log.app and log.app.sql.
	if !exists && f.format == document.Properties && c.assignments == nil {
		if err := f.checkNewProperty(c); err != nil {
			return nil, err
		}
	}
	switch {
	case c.isRemoval():
		return nil, nil
	case c.assignments != nil:
		f.copied, f.origin.Exported = &c.assignments[0], c.assignments[0].Exported
		return c.assignments, nil
	case f.format == document.Properties:
		return flatten(nil, c.name(), c.value)
	case c.value.kind == kindList:
		return nil, errors.New("is a list, and a .env file has only strings; send the text that the program expects")
	case len(c.path) > 1 && !exists:
		return nil, errors.New(`is nested, and a .env file has only variables; name one, as in {"DB_POOL":16}`)
	}
	return []flatfile.Assignment{{Name: c.name(), Value: c.value.text}}, nil
}

// checkNewProperty refuses a change that would make one name a value, a list or a section at once. RFC 7396 would
// drop the old one, but in properties both may be meant, as with log.app and log.app.sql. A dotted name means both.
func (f *flatFile) checkNewProperty(c change) error {
	_, others := f.statementsBelow(c.name())
	for i := 1; i < len(c.path); i++ {
		parent := strings.Join(c.path[:i], ".")
		if len(f.byPrefix[parent+"["]) > 0 && listIndex.MatchString(c.path[i]) {
			return errListItem
		}
		// A parent that already has both a value and fields may get more fields.
		if len(others) == 0 && len(f.byPrefix[parent+"."]) == 0 {
			others = slices.Concat(f.byName[parent], f.byPrefix[parent+"["])
		}
	}
	if len(others) == 0 || c.isRemoval() || c.isDotted() {
		return nil
	}
	return fmt.Errorf("would be the parent or a child of the property at line %d; "+
		"remove that first, or write the whole name with dots to keep both", others[0].Line)
}

// flatten appends the properties of a value, with the names that Spring Boot and renders use, such as a[0].b.
func flatten(properties []flatfile.Assignment, name string, value *node) (_ []flatfile.Assignment, err error) {
	switch {
	case value.kind == kindNull, value.kind == kindObject && value.isEmpty():
		return nil, errors.New("has a null or an empty object in a list, which properties can't hold")
	case value.isEmpty(): // An empty list is an empty value.
		return append(properties, flatfile.Assignment{Name: name, Value: value.text}), nil
	}
	for i, at := range value.entries {
		inner := name + "." + at.name
		if value.kind == kindList {
			inner = fmt.Sprintf("%s[%d]", name, i)
		}
		properties, err = flatten(properties, inner, at.value)
		if err != nil {
			return nil, err
		}
	}
	return properties, nil
}

// endOf returns the start of the line after a statement.
func (f *flatFile) endOf(s *statement) int {
	switch {
	case s == &f.origin:
		return len(f.text)
	case f.format == document.Dotenv:
		return f.lines.start(s.Line + 1 + strings.Count(s.Raw, "\n"))
	}
	start := f.lines.start(s.Line)
	return start + len(propertyLine.FindString(f.text[start:]))
}

// set gives a statement a new value.
func (f *flatFile) set(s *statement, value string) error {
	s.isRemoved = false
	if s.Value == value {
		return nil
	}
	editValue := f.editVariable
	if f.format == document.Properties {
		editValue = f.editProperty
	}
	replacement, err := editValue(s, value)
	if err != nil {
		return fmt.Errorf("at line %d %w", s.Line, err)
	}
	f.edits = append(f.edits, replacement)
	s.Value = value // The statements become the wanted result.
	return nil
}

// add writes a new statement, after those that it replaces or else after its closest relative.
func (f *flatFile) add(a flatfile.Assignment, replaced []*statement) error {
	if f.isAdded[a.Name] {
		return errTwice
	}
	f.isAdded[a.Name] = true
	var previous *statement
	switch {
	case len(replaced) > 0:
		previous = replaced[len(replaced)-1]
	case f.defaultDocument < 0:
		return errWhichDocument
	default:
		previous = cmp.Or(f.lastIn[section{document: f.defaultDocument}], &f.origin)
		for _, end := range nameBoundaries(a.Name) {
			previous = cmp.Or(f.lastIn[section{f.defaultDocument, a.Name[:end+1]}], previous)
		}
	}
	formatLine := f.formatVariableLine
	if f.format == document.Properties {
		formatLine = f.formatPropertyLine
	}
	line, err := formatLine(a, previous)
	if err != nil {
		return err
	}
	end := f.endOf(previous)
	f.edits = append(f.edits, edit{start: end, end: end, text: line + "\n"})
	previous.added = append(previous.added, &statement{Assignment: a, document: previous.document})
	return nil
}

// formatPropertyLine writes a new property, with the separator of the statement above it.
func (f *flatFile) formatPropertyLine(a flatfile.Assignment, previous *statement) (string, error) {
	if a.Name == "" {
		return "", errors.New("has no name")
	}
	separator := "="
	if previous.Value != "" {
		match := propertyLine.FindStringSubmatch(f.text[f.lines.start(previous.Line):])
		if match != nil && slices.Contains([]string{" = ", ": ", ":", " : "}, match[1]) {
			separator = match[1]
		}
	}
	return flatfile.EscapeProperty(a.Name, `\=: #!`) + separator + flatfile.EscapeProperty(a.Value, `\`), nil
}

// editProperty returns the edit that sets a property.
func (f *flatFile) editProperty(s *statement, value string) (edit, error) {
	offset := f.lines.start(s.Line)
	match := propertyLine.FindStringSubmatchIndex(f.text[offset:])
	if match == nil {
		return edit{}, errUnsupportedSyntax
	}
	separator := f.text[offset+match[2] : offset+match[3]]
	escaped := flatfile.EscapeProperty(value, `\`)
	switch {
	// The line has only a name.
	case separator == "":
		escaped = "=" + escaped
	// Only white space separates the value, so a leading = or : would be read as the separator.
	case !strings.ContainsAny(separator, "=:"):
		escaped = flatfile.EscapeProperty(value, `\=:`)
	}
	return edit{start: offset + match[4], end: offset + match[5], text: escaped}, nil
}
